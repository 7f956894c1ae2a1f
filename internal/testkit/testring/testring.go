// Package testring makes small rings for the tests of a node and its parts.
package testring

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// The ids of two clusters.
const (
	Cluster      = api.ClusterID("00112233445566778899aabbccddeeff")
	OtherCluster = api.ClusterID("ffeeddccbbaa99887766554433221100")
	testHashKey  = "000102030405060708090a0b0c0d0e0f"
)

// Settings returns those of a small cluster of state none.
func Settings() api.Settings {
	return api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: testHashKey,
	}
}

// View returns a ring of the nodes n0 and n1 in which every slot has the same epoch and owner; "" means no owner.
func View(t testing.TB, version uint64, epoch api.Epoch, owner api.NodeID) *ring.View {
	t.Helper()
	return ViewOf(t, Settings(), Cluster, version, epoch, owner)
}

// ViewOf is View for other settings, or another cluster.
func ViewOf(t testing.TB, settings api.Settings, cluster api.ClusterID, version uint64, epoch api.Epoch, owner api.NodeID) *ring.View {
	t.Helper()
	table := ring.NewTable(cluster, ring.Bits(settings.SlotBits), settings.Replicas)
	table.Version = api.Version{Generation: 1, Number: version}
	table.Nodes = []ring.Node{
		{ID: "n0", Address: "127.0.0.1:1", Status: ring.StatusUp},
		{ID: "n1", Address: "127.0.0.1:2", Status: ring.StatusUp},
	}
	for slot := range table.Epochs {
		table.Epochs[slot] = epoch
		table.Owners[slot] = table.IndexOf(owner)
	}
	view, err := ring.NewView(settings, table)
	if err != nil {
		t.Fatal(err)
	}
	return view
}
