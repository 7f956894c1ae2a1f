package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func maintenanceCommand(o *clientFlags) *cobra.Command {
	var lasts time.Duration
	var end bool
	command := nodeChange(o, "maintenance ID", "Keep a node's slots assigned to it while it is down", func(s *clientCommand, id api.NodeID) (api.ChangeResponse, error) {
		switch {
		case end == (lasts != 0):
			return api.ChangeResponse{}, usage("either --for or --end is required")
		case lasts < 0 || lasts > api.MaintenanceMax:
			return api.ChangeResponse{}, usage("--for %v is not between 0s and %v", lasts, api.MaintenanceMax)
		}
		return s.SetMaintenance(s.command.Context(), id, api.Duration(lasts))
	})
	command.Long = `Keep a node's slots assigned to it while it is down, even with --on-down reset. During this time, the node does not
count towards --evict-share either. If it is still down at the end, it is treated like any other node that is down.`
	command.Example = `  stead nodes maintenance n2 --for 15m
  stead nodes maintenance n2 --end`
	command.Flags().DurationVar(&lasts, "for", 0, "`duration` from now on, at most 24h")
	command.Flags().BoolVar(&end, "end", false, "end the maintenance now")
	return command
}
