package replication

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// If makeRecord panics, Update unlocks the key and ends the operation: the key can be updated again, and the slot handed over.
func TestPanicInMakeRecordUnlocksKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		func() {
			defer func() { _ = recover() }()
			_, _ = n1.Update(context.Background(), 7, []byte("a"), func() ([]byte, error) { panic("at the service") })
		}()
		n1.put(t, 7, "a", "2")
		s := n1.slots.get(7)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.primary.opsInProgress != 0 {
			t.Errorf("%d operations are in progress", s.primary.opsInProgress)
		}
	})
}

// The records of a change in parts are applied in order on all replicas. An error ends it, and the key is unlocked.
func TestUpdateParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "0")
		write := func(parts int, last error) error {
			return n1.UpdateParts(t.Context(), 7, []byte("a"), func(yield func([]byte, error) bool) {
				for part := range parts {
					if !yield(fmt.Appendf(nil, "a=%d", part+1), nil) {
						return
					}
				}
				if last != nil {
					yield(nil, last)
				}
			})
		}
		if err := write(50, nil); err != nil {
			t.Fatal(err)
		}
		n1.get(t, 7, "a", "50")
		if err := write(0, nil); err != nil {
			t.Errorf("no parts: %v", err)
		}
		if err := write(3, errMade); !errors.Is(err, errMade) {
			t.Errorf("a failed part: %v", err)
		}
		n1.put(t, 7, "a", "9") // waits for the parts
		tc.want(7, "n2", "n1")
		n2.get(t, 7, "a", "9")
		if err := write(3, nil); api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("after the move: %v", err)
		}
	})
}

var errMade = errors.New("the record cannot be made")

// A write that is in progress while the follower leaves the in-sync set succeeds only if enough replicas remain.
func TestMinInSyncHoldsForWriteInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(replicas int, want api.Code) {
			t.Helper()
			tc := newTestCluster(t, replicas)
			defer tc.stopAll()
			tc.settings.MinInSync = 2
			nodes := startNodes(tc, replicas)
			n1 := nodes[0]
			tc.want(7, []api.NodeID{"n1", "n2", "n3"}[:replicas]...)
			n1.put(t, 7, "a", "1")
			_, err := n1.Update(t.Context(), 7, []byte("a"), func() ([]byte, error) {
				tc.disconnect(n1, nodes[1])
				return []byte("a=2"), nil
			})
			if api.CodeOf(err) != want || (err == nil) != (want == "") {
				t.Errorf("with %d replicas: got %v, want %q", replicas, err, want)
			}
			n1.get(t, 7, "a", "2")
			if lacks := n1.SlotStatus(7).LacksCopies; lacks != (want != "") {
				t.Errorf("with %d replicas: the slot lacks copies: %v", replicas, lacks)
			}
			tc.reconnect(n1, nodes[1])
			wait.For(t, "the write to have its copies", func() bool { return !n1.SlotStatus(7).LacksCopies })
		}
		f(2, api.CodeOutcomeUnknown)
		f(3, "")
	})
}

// A write waits for a second replica only if the control plane says that its node is up.
func TestWriteWaitsForReturningReplica(t *testing.T) {
	f := func(name string, meanwhile func(tc *testCluster, n1, n2 *testNode), want api.Code, wantTime time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, 2)
			defer tc.stopAll()
			tc.settings.MinInSync = 2
			nodes := startNodes(tc, 2)
			tc.want(7, "n1", "n2")
			nodes[0].put(t, 7, "a", "1")
			tc.disconnect(nodes[0], nodes[1])
			write := func() error {
				_, err := nodes[0].Update(t.Context(), 7, []byte("a"), func() ([]byte, error) { return []byte("a=2"), nil })
				return err
			}
			_ = write() // it takes n2 out of the in-sync set
			meanwhile(tc, nodes[0], nodes[1])
			synctest.Wait()
			began := time.Now()
			err := write()
			if took := time.Since(began); api.CodeOf(err) != want || took.Truncate(time.Second) != wantTime {
				t.Errorf("%s: got %v after %v", name, err, took)
			}
		})
	}
	f("it returns", func(tc *testCluster, n1, n2 *testNode) { time.AfterFunc(time.Second, func() { tc.reconnect(n1, n2) }) }, "", time.Second)
	f("it stays away", func(*testCluster, *testNode, *testNode) {}, api.CodeTooFewInSync, rejoinWaitMax)
	f("it is down", func(tc *testCluster, _, n2 *testNode) { tc.markDown(n2) }, api.CodeTooFewInSync, 0)
}
