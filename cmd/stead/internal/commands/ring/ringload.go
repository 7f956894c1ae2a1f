package ring

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const ringLoadLong = `Show the load and the size of each node, and the busiest slots, as the nodes have reported them in the last 45 s.
For unchanged servers and caches, it shows the requests that the proxies have counted in the last minute.

LOAD is in requests per second; those of a slot count for more if they take far longer than is usual. OF SHARE compares it
with the node's share by weight. BUSY is the time in which a slot had requests in progress. PLACED is how many more slots
the node has because they were balanced, moved or pinned. Slots that are moving count for their new nodes.

A node's load is that of the slots whose primary it is. Messages in sockets, open streams, alarms and the work of
followers do not count.

With the setting balance=load, the leader begins a round of moves when a node has had more than its share for 15 s. It
tolerates an excess of 7 % if each node gets 250 requests a second, and of 15 % if each gets 25. A round has three steps:

  1. If slots take more than 80 % of a node's disk, the node's largest replicas move to emptier disks.
  2. Followers become the primaries of busy slots, which copies no data.
  3. If the load is still uneven, at most 64 slots, or about 4 GiB, move to other nodes.

A slot's replicas stay in different zones. A node gets no replica that would fill its disk above 70 %, and no further load
while less than 5 % of its memory is free. Stead sees a container's memory limit only with cgroup version 2.

The leader waits 30 s between rounds, and up to 10 minutes if rounds keep following each other. It does not balance below
50 requests a second, while a node is down, or during another change. This command says why the leader is waiting.

Slots stay where a round has put them. To return to equal numbers of slots, set balance=count, and run stead ring rebalance.`

func loadCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "load", Short: "Show the load of each node, and the busiest slots", Long: ringLoadLong, Args: cobra.NoArgs, RunE: o.Run(showLoad),
	}
}

func showLoad(s *connection.Session, _ []string) error {
	load, err := s.Client.Load(s.Context())
	if err != nil {
		return err
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), load)
	}
	nodes := output.Table{Header: []string{"NODE", "REQUESTS/S", "LOAD", "OF SHARE", "SIZE", "FREE DISK", "FREE MEMORY", "PLACED"}}
	for _, node := range load.Nodes {
		nodes.Add(node.ID, output.Load(node.Rate), output.Load(node.Load), describeLoadShare(node), output.Bytes(node.Bytes),
			formatFree(node.FreeDisk), formatFree(node.FreeMemory), fmt.Sprintf("%+d", node.Placed))
	}
	slots := output.Table{Header: []string{"SLOT", "NODE", "REQUESTS/S", "LOAD", "BUSY", "SIZE"}}
	for _, slot := range load.Slots {
		slots.Add(slot.Slot, slot.Node, output.Load(slot.Rate), output.Load(slot.Load), fmt.Sprintf("%.0f %%", 100*slot.Busy), output.Bytes(slot.Bytes))
	}
	if load.ByProxies {
		nodes.LeaveOut("LOAD", "SIZE", "FREE DISK", "FREE MEMORY")
		slots.LeaveOut("LOAD", "BUSY", "SIZE")
	}
	for _, rows := range []output.Table{nodes, slots} {
		if len(rows.Rows) == 0 {
			continue
		}
		if err := rows.Write(s.Out.Stdout()); err != nil {
			return err
		}
		fmt.Fprintln(s.Out.Stdout())
	}
	doing := "the leader balances the load"
	if load.Resting != "" {
		doing = "the leader does not balance now: " + load.Resting
	}
	_, err = fmt.Fprintf(s.Out.Stdout(), "measured for %v; %s\n", load.Measured, doing)
	return err
}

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
	return output.Bytes(*bytes)
}
