package replication

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// peers sends messages to other nodes, and knows which of them are silent.
type peers struct {
	network     peer.Network // nil: there are no other nodes
	ackTimeout  time.Duration
	acked       *ackTimes
	suspensions suspensions
}

// smallMessageSize is how many bytes an Ack needs, and the head of an Append.
const smallMessageSize = 64

// hello returns what a node said of itself on the present connection; connected is false if there is none.
func (p *peers) hello(node api.NodeID) (hello peer.Hello, connected bool) {
	if p.network == nil {
		return peer.Hello{}, false
	}
	return p.network.Peer(node)
}

// send queues a message for a node, and returns false if the node is not connected. It never blocks.
func (p *peers) send(to api.NodeID, m message) bool {
	if p.network == nil {
		return false
	}
	return p.network.Send(to, m.kind(), m.append(make([]byte, 0, smallMessageSize))) == nil
}
