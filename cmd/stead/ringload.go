package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const ringLoadLong = `Show the load and the size of each node, and the busiest slots, as the nodes have reported them in the last 45 s.
For unchanged servers and caches, it shows the requests that the proxies have counted in the last minute.

LOAD is in requests per second; those of a slot count for more if they take far longer than is usual. OF SHARE compares it
with the node's share by weight. BUSY is the time in which a slot had requests in progress. PLACED is how many more slots
the node has because they were balanced, moved or pinned. Slots that are moving count for their new nodes.`

func loadCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use: "load", Short: "Show the load of each node, and the busiest slots", Long: ringLoadLong, Args: cobra.NoArgs, RunE: o.run(showLoad),
	}
}

func showLoad(s *clientCommand, _ []string) error {
	load, err := s.Client.Load(s.Context())
	if err != nil {
		return err
	}
	if s.out.json {
		return writeJSON(s.out.stdout(), load)
	}
	nodes := table{header: []string{"NODE", "REQUESTS/S", "LOAD", "OF SHARE", "SIZE", "FREE DISK", "FREE MEMORY", "PLACED"}}
	for _, node := range load.Nodes {
		nodes.add(node.ID, formatLoad(node.Rate), formatLoad(node.Load), describeLoadShare(node), formatBytes(node.Bytes),
			formatFree(node.FreeDisk), formatFree(node.FreeMemory), fmt.Sprintf("%+d", node.Placed))
	}
	slots := table{header: []string{"SLOT", "NODE", "REQUESTS/S", "LOAD", "BUSY", "SIZE"}}
	for _, slot := range load.Slots {
		slots.add(slot.Slot, slot.Node, formatLoad(slot.Rate), formatLoad(slot.Load), fmt.Sprintf("%.0f %%", 100*slot.Busy), formatBytes(slot.Bytes))
	}
	if load.ByProxies {
		nodes.leaveOut("LOAD", "SIZE", "FREE DISK", "FREE MEMORY")
		slots.leaveOut("LOAD", "BUSY", "SIZE")
	}
	for _, rows := range []table{nodes, slots} {
		if len(rows.rows) == 0 {
			continue
		}
		if err := rows.write(s.out.stdout()); err != nil {
			return err
		}
		fmt.Fprintln(s.out.stdout())
	}
	doing := "the leader balances the load"
	if load.Resting != "" {
		doing = "the leader does not balance now: " + load.Resting
	}
	_, err = fmt.Fprintf(s.out.stdout(), "measured for %v; %s\n", load.Measured, doing)
	return err
}

func formatLoad(load float64) string { return fmt.Sprintf("%.1f", load) }

func describeLoadShare(node api.NodeLoad) string {
	switch {
	case node.Alone:
		return "alone"
	case node.Share == 0:
		return "-"
	default:
		return fmt.Sprintf("%.2f", node.Load/node.Share)
	}
}

func formatFree(bytes *uint64) string {
	if bytes == nil {
		return "-"
	}
	return formatBytes(*bytes)
}
