package archive

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
)

const archiveDisableLong = `Stop archiving. Changes that the nodes have not uploaded yet are not archived.

The archive stays in the bucket as a former one: stead archive export --from and stead archive rebuild can read it, and nothing in it
expires until stead archive drop deletes it. It cannot be continued: stead archive enable begins a new one.`

func archiveDisableCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "disable", Short: "Stop archiving; the archive stays in the bucket", Long: archiveDisableLong, Args: cobra.NoArgs,
		Example: "  stead archive disable",
	}
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, _ []string) error {
		changed, err := s.Client.DisableArchive(s.Context())
		if err != nil {
			return err
		}
		return changes.Print(s, changed, changes.Outcome{Did: "disabled the archive"})
	})
	return command
}
