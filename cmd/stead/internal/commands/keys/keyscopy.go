package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const keysCopyLong = `Copy the state of a key to another key, while both are in use. The copy has the source's state of one moment, and takes effect
as a whole or not at all. Alarms and limits are not copied, and the target keeps its own.

If the target has state, the command changes nothing and its exit code is 1, unless you give --replace. With --per-key, it
also refuses files that have the path of the source's directory, unless you give --force: the copy would write to the source.`

func keysCopyCommand(o *connection.Flags) *cobra.Command {
	var replace, force, isHex bool
	command := &cobra.Command{
		Use: "copy FROM TO", Short: "Copy the state of a key to another key", Long: keysCopyLong, Args: cobra.ExactArgs(2),
		Example: "  stead keys copy template acme\n  stead keys copy acme acme-staging --replace", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.Flags().BoolVar(&replace, "replace", false, "overwrite the target's state, if it has any")
	command.Flags().BoolVar(&force, "force", false, "copy also files that have the path of the source's directory")
	command.Flags().BoolVar(&isHex, "hex", false, "the keys are in hex")
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		keys, err := cli.EncodeKeyArguments(args, isHex)
		if err != nil {
			return err
		}
		if keys[0] == keys[1] {
			return exit.Usage("a key cannot be copied to itself")
		}
		line := s.Out.Progress()
		copied, err := s.Client.CopyKey(s.Context(), api.KeyCopy{From: keys[0], To: keys[1], Replace: replace, Force: force}, line.ShowKey)
		line.End()
		if err != nil {
			return err
		}
		return s.Out.Print(copied, func(t *output.Table) {
			t.Add(fmt.Sprintf("copied %s to %s", output.PrintableKey(copied.From), output.PrintableKey(copied.To)), output.Bytes(uint64(copied.Bytes)))
		})
	})
	return command
}
