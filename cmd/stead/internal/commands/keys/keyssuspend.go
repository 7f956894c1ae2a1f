package keys

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const keysSuspendLong = `Suspend a key until "stead keys resume". Its requests get 503 key_suspended, its sockets and streams end, its program stops,
and its alarms wait. Its state stays. The command returns when the nodes know that.`

func keysSuspendCommand(o *connection.Flags) *cobra.Command {
	var reason, message string
	var isHex bool
	var named lifeFlag
	command := &cobra.Command{
		Use: "suspend KEY", Short: "Refuse all requests of a key until it is resumed", Long: keysSuspendLong, Args: cobra.ExactArgs(1),
		Example: "  stead keys suspend acme --reason 'unpaid since March'\n  stead keys suspend acme --message 'Back at 10:00'", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		key, err := cli.ParseWholeKey(args[0], isHex)
		if err != nil {
			return err
		}
		suspension := api.KeySuspension{Key: api.EncodeKey(key), Reason: reason, Life: named.life}
		if command.Flags().Changed("message") {
			suspension.Message = &message
		}
		changed, err := s.Client.SuspendKey(s.Context(), suspension)
		if err != nil {
			return err
		}
		what := "key " + output.PrintableKey(suspension.Key)
		return changes.Print(s, changed, changes.Outcome{
			Did: changes.ForNodes(changed, "suspended "+what, "recorded the suspension of "+what), Unneeded: what + " was already suspended",
		})
	})
	command.Flags().StringVar(&reason, "reason", "", "`text` that other operators see; clients do not")
	command.Flags().StringVar(&message, "message", "", "`text` that clients see, also on the error page; '' removes it")
	command.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	named.add(command)
	return command
}
