// Package archive has stead archive.
package archive

import "github.com/spf13/cobra"

// Command returns stead archive. Package archiveexport has its subcommand export.
func Command(export *cobra.Command) *cobra.Command {
	command := &cobra.Command{
		Use:   "archive",
		Short: "Back up every change to a bucket, and return keys to any moment",
	}
	command.AddCommand(
		archiveHistoryCommand(),
		archiveRestoreCommand(),
		archiveKeygenCommand(), archiveRotateCommand(),
		EnableCommand(), archiveStatusCommand(), archiveDisableCommand(), archiveDropCommand(),
		export,
		archiveDrillCommand(),
		archiveRebuildCommand(),
	// one line for each subcommand
	)
	return command
}
