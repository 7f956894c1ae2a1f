package replication

import (
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// adoptedAfterRestart returns the configurations that EndGeneration returns after a stopped node's log is loaded.
func adoptedAfterRestart(t *testing.T, tc *testCluster, self api.Replica) []api.SlotConfig {
	t.Helper()
	log, err := slotlog.OpenDisk(filepath.Join(tc.dir, string(self.Node)), slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	engine, err := Open(Config{Self: self, Bits: testBits, Service: newMapService(), Log: log, Control: &testNode{cluster: tc, self: self}})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()
	return engine.EndGeneration(2)
}

// EndGeneration returns the configurations that each store adopted last, also after a restart. From then on the store rejects
// epochs of the generation that has ended.
func TestEndGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 3)
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		tc.want(7, "n3", "n2")
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n3", "n2", "n3") })
		n3.put(t, 7, "b", "2")
		tc.mu.Lock()
		last := tc.configs[7]
		tc.mu.Unlock()
		last.Want = nil
		want := []api.SlotConfig{last}

		if got := n3.EndGeneration(2); !reflect.DeepEqual(got, want) {
			t.Errorf("the primary adopted %+v, want %+v", got, want)
		}
		if status := n3.SlotStatus(7); status.State != NotServedHere {
			t.Errorf("the former primary's state is %v, want %v", status.State, NotServedHere)
		}
		tc.sendConfigs() // of the former generation
		n3.inbox.add(func() {})
		if err := n3.Read(t.Context(), 7, func() error { return nil }, false); err == nil {
			t.Error("it reads in the former generation")
		}
		n2.EndGeneration(2)
		if n2.slots.get(7).isAtEpoch(last.Epoch) {
			t.Error("a replica confirms an epoch of the former generation")
		}
		for _, n := range []*testNode{n2, n3} {
			tc.stop(n)
			if got := adoptedAfterRestart(t, tc, n.self); !reflect.DeepEqual(got, want) {
				t.Errorf("after a restart %s adopted %+v, want %+v", n.self.Node, got, want)
			}
		}
		next := last
		next.Epoch = api.EpochFloor(2) + 2
		n1.ApplyConfigs(api.SlotFeed{Cursor: api.SlotCursor{Generation: 2, Index: 1}, Slots: []api.SlotConfig{next}})
		if got := n1.EndGeneration(2); len(got) != 0 && got[0].Epoch > last.Epoch {
			t.Errorf("a configuration of the new generation is reported: %+v", got)
		}
	})
}
