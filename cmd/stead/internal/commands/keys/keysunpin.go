package keys

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func keysUnpinCommand(o *connection.Flags) *cobra.Command {
	var f changes.PlacingFlags
	return f.AddTo(&cobra.Command{
		Use: "unpin KEY...", Short: "Let the slots of pinned keys move again", Example: "  stead keys unpin acme",
		Args: cobra.MinimumNArgs(1), RunE: o.Run(func(s *connection.Session, args []string) error { return unpinKeys(&f, s, args) }),
	}, false, true)
}

func unpinKeys(f *changes.PlacingFlags, s *connection.Session, args []string) error {
	keys, err := f.Keys(s, args)
	if err != nil {
		return err
	}
	err = f.Apply(s, api.PlanRequest{Unpin: keys})
	if err != nil || f.IsDryRun {
		return err
	}
	for _, key := range keys {
		s.Out.Tell("key %s is not pinned", output.KeyArgument(key))
	}
	return nil
}
