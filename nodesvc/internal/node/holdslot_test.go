package node

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// TestHoldSlot checks when the context of HoldSlot is cancelled: when another node serves the slot and when the node stops,
// but not when the slot stays.
func TestHoldSlot(t *testing.T) {
	run := func(name string, change func(*testing.T, *Node, *fakeControl), ends bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(testring.View(t, 7, 5, "n0"))
			node := openNode(t, testConfig(control))
			defer closeNode(t, node)
			synctest.Wait()
			err := node.HoldSlot(t.Context(), []byte("acme"), func(ctx context.Context) {
				change(t, node, control)
				synctest.Wait()
				if ended := ctx.Err() != nil; ended != ends {
					t.Errorf("%s: ended %v", name, ended)
				}
			})
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	run("another ring", func(t *testing.T, _ *Node, c *fakeControl) { c.publish(testring.View(t, 8, 6, "n0")) }, false)
	run("another node", func(t *testing.T, _ *Node, c *fakeControl) { c.publish(testring.View(t, 8, 6, "n1")) }, true)
	run("the node fails", func(_ *testing.T, n *Node, _ *fakeControl) { n.life.Fail(errUnreachable) }, true)
	run("leaving", func(t *testing.T, n *Node, _ *fakeControl) {
		go func() { _ = n.Leave(t.Context()) }()
		time.Sleep(time.Minute) // in the synctest bubble
	}, true)
}

// TestHoldSlotWithEngine checks that the engine holds the slot, and that the context is cancelled when the handover
// begins.
func TestHoldSlotWithEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, control := engineConfig(t, f)
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		err := node.HoldSlot(t.Context(), []byte("acme"), func(ctx context.Context) {
			f.setStatus(replication.ServingSoon, 5, "n1")
			<-ctx.Done()
		})
		if slot := control.view.Slot([]byte("acme")); err != nil || !slices.Contains(f.calls, fmt.Sprintf("hold %d", slot)) {
			t.Errorf("%v; calls of the engine: %q", err, f.calls)
		}
	})
}

// A holder learns of a failover even if the slot is back before anything has looked.
func TestHoldEndsAlthoughSlotIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, _ := engineConfig(t, f)
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		hold, err := node.Access.BeginHold(t.Context(), []byte("acme"))
		if err != nil || hold.Context().Err() != nil {
			t.Fatal("the hold has not begun:", err)
		}
		defer hold.Release()
		synctest.Wait()
		f.failovers.Add(1)
		f.setStatus(replication.Serving, 7, "n1")
		<-hold.Context().Done() // it was watched
		<-hold.Moving()         // it was not
	})
}

// TestBeforeHandover checks that the function is called when the handover begins, and that the slot does not count as in use until then.
func TestBeforeHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, control := engineConfig(t, f)
		node := openNode(t, config)
		defer closeNode(t, node)
		synctest.Wait()
		called, returned := make(chan struct{}), make(chan error)
		go func() {
			returned <- node.BeforeHandover(t.Context(), []byte("acme"), func(context.Context) { close(called) })
		}()
		synctest.Wait()
		select {
		case <-called:
			t.Error("the function is called although the slot stays")
		default:
		}
		f.setStatus(replication.ServingSoon, 5, "n1")
		<-called
		err := <-returned
		if slot := control.view.Slot([]byte("acme")); err != nil || !slices.Contains(f.calls, fmt.Sprintf("hold %d idle", slot)) {
			t.Errorf("%v; calls of the engine: %q", err, f.calls)
		}
	})
}
