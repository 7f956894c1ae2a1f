package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/replication/peer"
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
			c := newReadConfirmer(&Engine{options: Config{Network: node}})
			answer := func() {
				time.Sleep(roundTrip)
				request := node.requests[0]
				node.requests = node.requests[1:]
				c.onConfirmed(replica.Node, Confirmed{ID: request.ID})
			}
			c.ask(replica, SlotEpoch{1, 1})
			answer()
			var last *confirmation
			for range 5 {
				last = c.ask(replica, SlotEpoch{1, 1})
			}
			if len(node.requests) != atOnce {
				t.Fatalf("%v away, %d requests are in flight, want %d", roundTrip, len(node.requests), atOnce)
			}
			for range atOnce {
				if answer(); last.ok {
					t.Fatalf("%v away, an earlier request has confirmed the last read", roundTrip)
				}
			}
			if answer(); !last.ok || len(node.requests) > 0 {
				t.Errorf("%v away, the last read is confirmed: %v; %d requests are left", roundTrip, last.ok, len(node.requests))
			}
		})
	}
	f(100*time.Microsecond, 1)
	f(30*time.Millisecond, 2)
}
