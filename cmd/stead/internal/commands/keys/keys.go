// Package keys has stead keys. The subcommands sql, kept and put-back are in the packages below.
package keys

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/kept"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/sql"
)

// Command returns stead keys.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use: "keys", Short: "List keys; show, query, copy, limit, pin or delete one", Args: cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	addKeyList(command, o)
	command.AddCommand(keysShowCommand(o), keysLogsCommand(o), keysUsageCommand(o))
	command.AddCommand(keysCreateCommand(o), keysSetCommand(o), keysSettingsCommand(o), keysRestartCommand(o), keysExecCommand(o))
	command.AddCommand(kept.Command(o), kept.PutBackCommand(o))
	command.AddCommand(keysEachCommand(o))
	command.AddCommand(sql.Command(o))
	command.AddCommand(keysCopyCommand(o), keysDeleteCommand(o), keysRmCommand(o))
	command.AddCommand(keysSuspendedCommand(o), keysResumeCommand(o))
	command.AddCommand(keysSuspendCommand(o), keysLimitCommand(o))
	command.AddCommand(keysErasuresCommand(o))
	command.AddCommand(keysPinCommand(o), keysUnpinCommand(o))
	cli.GroupSubcommands(command, "Look at keys", "show logs usage sql settings")
	cli.GroupSubcommands(command, "Create and delete keys", "create copy delete erasures")
	cli.GroupSubcommands(command, "Run their programs", "set restart exec each")
	cli.GroupSubcommands(command, "Restrict and place them", "limit suspend suspended resume pin unpin")
	cli.GroupSubcommands(command, "Remove files, and get them back", "rm kept put-back")
	return command
}
