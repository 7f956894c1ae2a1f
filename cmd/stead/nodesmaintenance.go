package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func maintenanceCommand(o *clientFlags) *cobra.Command {
	var lasts time.Duration
	var end bool
	command := nodeChange(o, "maintenance ID", "Keep a node's slots assigned to it while it is down", func(s *clientCommand, id api.NodeID) error {
		switch {
		case end == (lasts != 0):
			return usage("either --for or --end is required")
		case lasts < 0 || lasts > api.MaintenanceMax:
			return usage("--for %v is not between 0s and %v", lasts, api.MaintenanceMax)
		}
		changed, err := s.Client.SetMaintenance(s.Context(), id, api.Duration(lasts))
		if err != nil {
			return err
		}
		did := fmt.Sprintf("put %s into maintenance for %v", id, lasts)
		if end {
			did = fmt.Sprintf("ended the maintenance of %s", id)
		}
		return printChanged(s, changed, outcome{did: did, leftOn: diskOf(id)})
	})
	command.Long = `Keep a node's slots assigned to it while it is down, even with --on-down reset. During this time, the node does not
count towards --evict-share either. If it is still down at the end, it is treated like any other node that is down.
In a cluster of caches, other nodes serve its slots meanwhile.`
	command.Example = `  stead nodes maintenance n2 --for 15m
  stead nodes maintenance n2 --end`
	command.Flags().DurationVar(&lasts, "for", 0, "`duration` from now on, at most 24h")
	command.Flags().BoolVar(&end, "end", false, "end the maintenance now")
	return command
}
