package main

import "github.com/spf13/cobra"

func keysCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "keys", Short: "List keys; show, query, copy, limit, pin or delete one", Args: cobra.NoArgs,
	}
	o := newOperator(command)
	addKeyList(command, o)
	command.AddCommand(keysShowCommand(o), keysLogsCommand(o), keysUsageCommand(o))
	command.AddCommand(keysCreateCommand(o), keysSetCommand(o), keysSettingsCommand(o), keysRestartCommand(o), keysExecCommand(o))
	command.AddCommand(keysKeptCommand(o), keysPutBackCommand(o))
	command.AddCommand(keysEachCommand(o))
	command.AddCommand(keysSQLCommand(o))
	command.AddCommand(keysCopyCommand(o), keysDeleteCommand(o), keysRmCommand(o))
	command.AddCommand(keysSuspendedCommand(o), keysResumeCommand(o))
	command.AddCommand(keysSuspendCommand(o), keysLimitCommand(o))
	command.AddCommand(keysErasuresCommand(o))
	command.AddCommand(keysPinCommand(o), keysUnpinCommand(o))
	groupSubcommands(command, "Look at keys", "show logs usage sql settings")
	groupSubcommands(command, "Create and delete keys", "create copy delete erasures")
	groupSubcommands(command, "Run their programs", "set restart exec each")
	groupSubcommands(command, "Restrict and place them", "limit suspend suspended resume pin unpin")
	groupSubcommands(command, "Remove files, and get them back", "rm kept put-back")
	return command
}
