package nodes

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// TestNodeStatus: the list of nodes says what is special about each.
func TestNodeStatus(t *testing.T) {
	f := func(node api.Node, want string) {
		t.Helper()
		if got := nodeStatus(node); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(api.Node{Status: api.NodeUp}, "up")
	f(api.Node{Status: api.NodeUp, Stopping: true, Draining: true}, "up, stopping, draining")
	f(api.Node{Status: api.NodeDown, Unhealthy: "the disk hangs"}, "down, unhealthy")
}

// TestNodeSpace: a node's bytes and free space are shown only if it has reported them, and sorted by their value.
func TestNodeSpace(t *testing.T) {
	f := func(load *api.Load, store *api.StoreReport, want string) {
		t.Helper()
		node := api.Node{Load: load, Store: store}
		if got := nodeBytes(node) + " | " + nodeFree(node); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(nil, nil, "- | -")
	f(&api.Load{}, nil, "- | -")
	f(&api.Load{}, &api.StoreReport{Room: 2e9}, "0 B | 2.0 GB")
	f(&api.Load{}, &api.StoreReport{Used: 5}, "- | 0 B") // only the disks are measured
	f(&api.Load{Bytes: 1500}, new(api.StoreReport{Room: 1 << 63}.Limited()), "1.5 kB | -")
	f(nil, &api.StoreReport{Damaged: "a file"}, "- | -")
	if output.CompareCells("900 B", "1.5 kB") >= 0 || output.CompareCells("1.0 GB", "999.0 MB") <= 0 {
		t.Error("sizes are sorted without their units")
	}
}
