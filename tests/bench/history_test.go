//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

const historyVersions = 10_000

// TestHistoryMemory measures the memory of members that keep a long history. Its versions come from slots that move back
// and forth between nodes.
func TestHistoryMemory(t *testing.T) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Nodes: 3, State: api.StateManaged, ControlArgs: []string{"--plan-delay", "100ms"}})
	move := func(verb func(context.Context, api.NodeID) (api.ChangeResponse, error), nodes int) {
		t.Helper()
		if _, err := verb(t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
		awaitSettled(t, c.Client, nodes)
	}
	for kept := 0; kept < historyVersions; {
		move(c.Client.Drain, 2)
		move(c.Client.Undrain, 3)
		list, err := c.Client.Versions(t.Context(), 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		kept = int(list.Versions[0].Version.Number - list.Oldest.Number)
		t.Logf("%d versions", kept)
	}
	var table figures
	table.add("member", "MiB")
	for _, member := range c.Members {
		table.add(member.Name, residentOf(t, member.PID()))
	}
	table.print(fmt.Sprintf("Resident memory of members with %d versions of the ring", historyVersions))
}
