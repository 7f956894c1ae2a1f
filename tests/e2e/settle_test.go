//go:build e2e

package e2e

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestSettle: after the barrier, one look finds the slots where the running nodes can have them.
func TestSettle(t *testing.T) {
	t.Parallel()
	c := startWithRealTimers(t, 2, 2, 256)
	f := func(primaries ...api.NodeID) {
		t.Helper()
		c.Settle()
		feed, err := c.Client.Slots(latest(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		var got []api.NodeID
		for _, slot := range feed.Slots {
			got = append(got, slot.Primary)
		}
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, primaries) {
			t.Fatalf("the primaries are %q, want %q", got, primaries)
		}
	}
	f("n1", "n2")
	c.Members[c.Leader()].Kill()
	c.Proxies[0].Pause()
	c.AddNode()
	f("n1", "n2", "n3")
	c.Nodes[0].Kill()
	f("n2", "n3")
	c.Nodes[0].Start()
	c.Proxies[0].Signal(syscall.SIGCONT)
	f("n1", "n2", "n3")
	c.Nodes[1].Pause()
	f("n1", "n3")
	c.Nodes[1].Signal(syscall.SIGCONT)
	if _, err := c.Client.Drain(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	f("n1", "n2")
}
