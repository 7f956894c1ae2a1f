package keys

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const keysRestartLong = `Stop the programs of keys, in a cluster whose nodes run "stead sidecar --per-key". The next request of each starts it again,
also if it had crashed. With --all, it does so for all keys that are awake, one after another: that brings a new version of the
program to them. Requests wait meanwhile, and do not fail.`

func keysRestartCommand(o *connection.Flags) *cobra.Command {
	var all bool
	restart := &cobra.Command{Use: "restart {KEY... | --all}", Short: "Restart the programs of keys, with sidecars that have --per-key", Long: keysRestartLong}
	restart.Flags().BoolVar(&all, "all", false, "restart all programs that run")
	restart.RunE = o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) (err error) {
		if s.Record.IsOptional = true; all != (len(args) == 0) {
			return exit.Usage("give either keys or --all")
		}
		if all {
			if args, err = keys.Awake(s.Context()); err != nil {
				return err
			}
		}
		if len(args) == 0 {
			s.Out.Tell("no key is awake, so no program was restarted")
		}
		return changes.ApplyToKeys(s, keys, slotclient.Request{Method: http.MethodPost, Target: nodecall.KeyRestartPath}, args)
	})
	return restart
}
