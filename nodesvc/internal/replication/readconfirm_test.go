package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// askedNode is a network with one node, which keeps the requests that it gets.
type askedNode struct {
	peer.Network
	requests []Confirm
}

func (*askedNode) Peer(node api.NodeID) (peer.Hello, bool) { return peer.Hello{Node: node}, true }

func (n *askedNode) Send(_ api.NodeID, _ uint8, body []byte) error {
	request, err := decode[Confirm](body)
	n.requests = append(n.requests, request)
	return err
}

// Reads share requests, but none takes the answer to a request that was sent before it began.
func TestReadsShareConfirmations(t *testing.T) {
	f := func(roundTrip time.Duration, atOnce int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			node, replica := &askedNode{}, api.Replica{Node: "b"}
			c := newReadConfirmer(&peers{network: node})
			answer := func() {
				time.Sleep(roundTrip)
				request := node.requests[0]
				node.requests = node.requests[1:]
				c.onConfirmed(replica.Node, Confirmed{ID: request.ID})
			}
			c.ask(replica, SlotEpoch{1, 1})
			answer()
			var last confirmation
			ended, end := context.WithCancel(t.Context())
			end()
			for range 5 {
				last = c.ask(replica, SlotEpoch{1, 1})
			}
			if len(node.requests) != atOnce {
				t.Fatalf("%v away, %d requests are in flight, want %d", roundTrip, len(node.requests), atOnce)
			}
			for range atOnce {
				if answer(); last.await(ended, nil) {
					t.Fatalf("%v away, an earlier request has confirmed the last read", roundTrip)
				}
			}
			if answer(); !last.await(ended, nil) || len(node.requests) > 0 {
				t.Errorf("%v away, the last read is confirmed: %v; %d requests are left", roundTrip, last.await(ended, nil), len(node.requests))
			}
		})
	}
	f(100*time.Microsecond, 1)
	f(30*time.Millisecond, 2)
}

// A read that was begun early counts on answers from after its beginning, while they are fresh and the store is primary.
func TestBeginRead(t *testing.T) {
	f := func(what string, isConfirmed bool, before, during func(*testCluster, []*testNode)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, 2)
			defer tc.stopAll()
			nodes := startNodes(tc, 2)
			tc.want(7, "n1", "n2")
			tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
			nodes[0].put(t, 7, "a", "1")
			held, end, err := nodes[0].BeginHold(t.Context(), 7)
			if err != nil {
				t.Fatal(err)
			}
			defer end()
			before(tc, nodes)
			synctest.Wait()
			confirm := nodes[0].BeginRead(held, 7)
			synctest.Wait()
			during(tc, nodes)
			synctest.Wait()
			ctx, cancel := context.WithTimeout(held, 5*confirmDelay)
			defer cancel()
			if err := confirm(ctx); (err == nil) != isConfirmed {
				t.Errorf("%s: got %v", what, err)
			}
		})
	}
	nothing := func(*testCluster, []*testNode) {}
	cut := func(tc *testCluster, nodes []*testNode) { tc.disconnect(nodes[0], nodes[1]) }
	f("without a fault", true, nothing, nothing)
	f("cut off before", false, cut, nothing)
	f("cut off after the answer", true, nothing, cut)
	f("cut off during a long read", false, nothing, func(tc *testCluster, nodes []*testNode) { time.Sleep(2 * answersFresh); cut(tc, nodes) })
	f("deposed", false, nothing, func(tc *testCluster, nodes []*testNode) { tc.force(7, nodes[1].self) })
}

// The archive may take a moment for the slot's state only if no other store can have been primary then.
func TestConfirmMoment(t *testing.T) {
	f := func(what string, isConfirmed bool, fault func(*testCluster, []*testNode)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, 2)
			defer tc.stopAll()
			nodes := startNodes(tc, 2)
			tc.want(7, "n1", "n2")
			tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
			nodes[0].put(t, 7, "a", "1")
			moment, err := nodes[0].Archiving().Pause(7, func() error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			fault(tc, nodes)
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 5*confirmDelay)
			defer cancel()
			if err := nodes[0].Archiving().Confirm(ctx, 7, moment.Epoch); (err == nil) != isConfirmed {
				t.Errorf("%s: got %v", what, err)
			}
		})
	}
	f("without a fault", true, func(*testCluster, []*testNode) {})
	f("cut off", false, func(tc *testCluster, nodes []*testNode) { tc.disconnect(nodes[0], nodes[1]) })
	f("deposed", false, func(tc *testCluster, nodes []*testNode) { tc.force(7, nodes[1].self) })
}
