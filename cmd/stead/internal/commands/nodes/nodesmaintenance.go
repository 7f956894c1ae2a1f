package nodes

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

func maintenanceCommand(o *connection.Flags) *cobra.Command {
	var lasts time.Duration
	var end bool
	command := nodeChange(o, "maintenance ID", "Keep a node's slots assigned to it while it is down", func(s *connection.Session, id api.NodeID) error {
		switch {
		case end == (lasts != 0):
			return exit.Usage("either --for or --end is required")
		case lasts < 0 || lasts > api.MaintenanceMax:
			return exit.Usage("--for %v is not between 0s and %v", lasts, api.MaintenanceMax)
		}
		changed, err := s.Client.SetMaintenance(s.Context(), id, api.Duration(lasts))
		if err != nil {
			return err
		}
		did := fmt.Sprintf("put %s into maintenance for %v", id, lasts)
		if end {
			did = fmt.Sprintf("ended the maintenance of %s", id)
		}
		return changes.Print(s, changed, changes.Outcome{Did: did, LeftOn: diskOf(id)})
	})
	command.Long = `Keep a node's slots assigned to it while it is down, even with --on-down reset. During this time, the node does not
count towards --evict-share either. If it is still down at the end, it is treated like any other node that is down.
In a cluster of caches, other nodes serve its slots meanwhile.

A node that keeps its store in memory comes back empty, even after a maintenance.`
	command.Example = `  stead nodes maintenance n2 --for 15m
  stead nodes maintenance n2 --end`
	command.Flags().DurationVar(&lasts, "for", 0, "`duration` from now on, at most 24h")
	command.Flags().BoolVar(&end, "end", false, "end the maintenance now")
	return command
}
