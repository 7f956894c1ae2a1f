// Package data has the commands of "Save and move data" in stead help. Import and export are here; archive, backup and restore are in the
// packages below.
package data

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/commands/data/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/data/backups"
)

// Commands returns the commands of the group, the most used first.
func Commands() []*cobra.Command {
	return []*cobra.Command{archive.Command(), backups.BackupCommand(), backups.RestoreCommand(), importCommand(), exportCommand()}
}
