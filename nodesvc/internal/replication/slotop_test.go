package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// A hold from before a failover must not overwrite what the next primary has acknowledged, when the slot returns.
func TestHoldDoesNotOutliveFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "a", "old")
		held, end, err := nodes[0].BeginHold(t.Context(), 7)
		if err != nil {
			t.Fatal(err)
		}
		defer end()
		tc.force(7, nodes[1].self)
		tc.want(7, "n2", "n1")
		nodes[1].put(t, 7, "a", "new")
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "b", "the slot is back")

		_, err = nodes[0].Update(held, 7, []byte("a"), func() ([]byte, error) { return []byte("a=old"), nil })
		if api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("an update: %v", err)
		}
		read := func() error { return nil }
		if err := nodes[0].Read(held, 7, read, false); api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("a read: %v", err)
		}
		end()
		if err := nodes[0].Read(held, 7, read, false); err != nil {
			t.Errorf("a read after the hold: %v", err)
		}
	})
}

// A store that misses an epoch steps down for a moment. That is no failover, so a holder can still save its state.
func TestHoldOutlivesSkippedEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		node := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		node.put(t, 7, "a", "old")
		held, end, err := node.BeginHold(t.Context(), 7)
		if err != nil {
			t.Fatal(err)
		}
		defer end()
		tc.mu.Lock()
		skipped := tc.configs[7]
		skipped.Epoch++
		tc.configs[7] = skipped
		tc.mu.Unlock()
		tc.force(7, node.self)
		wait.For(t, "the store to step down", func() bool { return !node.Holds(held, 7) })
		if _, err := node.Update(held, 7, []byte("a"), func() ([]byte, error) { return []byte("a=saved"), nil }); err != nil {
			t.Error(err)
		}
	})
}
