package replication

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// How many requests to one node may be in flight at a time. Further reads share the next one. Waiting for a near node costs less than a
// second request does.
const (
	confirmsInFlight     = 2
	confirmsInFlightNear = 1
	nearWithin           = time.Millisecond // a node is near once it has answered that fast
)

// readConfirmer asks other nodes whether they still are in the epochs on which reads here depend, many slots in one
// request.
type readConfirmer struct {
	peers *peers

	mu     sync.Mutex
	nodes  map[api.NodeID]*peerRequests
	lastID uint64
}

// peerRequests are the requests to one node.
type peerRequests struct {
	inFlight map[uint64]*confirmBatch // by id
	next     *confirmBatch            // not sent yet; nil: none
	isNear   bool
}

// hasRoom reports whether another request may be sent.
func (p *peerRequests) hasRoom() bool {
	if p.isNear {
		return len(p.inFlight) < confirmsInFlightNear
	}
	return len(p.inFlight) < confirmsInFlight
}

// confirmBatch is one request, for many reads.
type confirmBatch struct {
	sentAt    time.Time
	slots     []SlotEpoch
	positions map[SlotEpoch]int // in slots
	done      chan struct{}     // closed when the fields below are set
	answered  bool              // false: the connection was lost
	refused   []uint16          // positions in slots
}

func newConfirmBatch() *confirmBatch {
	return &confirmBatch{positions: make(map[SlotEpoch]int), done: make(chan struct{})}
}

// confirmation is where a read finds the answer of a replica.
type confirmation struct {
	replica  api.Replica
	batch    *confirmBatch // nil: the replica could not be asked
	position int
}

// await reports whether the replica has confirmed.
func (a confirmation) await(ctx context.Context, closing <-chan struct{}) bool {
	if a.batch == nil {
		return false
	}
	select {
	case <-a.batch.done: // without ctx.Done, which may have to create a channel
	default:
		select {
		case <-a.batch.done:
		case <-ctx.Done():
			return false
		case <-closing:
			return false
		}
	}
	return a.batch.answered && !slices.Contains(a.batch.refused, uint16(a.position))
}

func newReadConfirmer(peers *peers) *readConfirmer {
	return &readConfirmer{peers: peers, nodes: make(map[api.NodeID]*peerRequests)}
}

// ask asks a replica whether it still is in an epoch of a slot.
func (c *readConfirmer) ask(replica api.Replica, slot SlotEpoch) confirmation {
	if hello, connected := c.peers.hello(replica.Node); !connected || hello.Store != replica.Store {
		return confirmation{replica: replica}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.nodes[replica.Node]
	if p == nil {
		p = &peerRequests{inFlight: make(map[uint64]*confirmBatch)}
		c.nodes[replica.Node] = p
	}
	if p.next == nil {
		p.next = newConfirmBatch()
	}
	a := confirmation{replica: replica, batch: p.next, position: p.next.add(slot)}
	if p.hasRoom() {
		c.sendNext(replica.Node, p)
	}
	return a
}

// add returns the position of a slot, which it adds if need be.
func (b *confirmBatch) add(slot SlotEpoch) int {
	position, isKnown := b.positions[slot]
	if !isKnown {
		position, b.slots = len(b.slots), append(b.slots, slot)
		b.positions[slot] = position
	}
	return position
}

// fail ends the request without an answer.
func (b *confirmBatch) fail() { close(b.done) }

// sendNext sends the next request to a node. c.mu is held.
func (c *readConfirmer) sendNext(to api.NodeID, p *peerRequests) {
	batch := p.next
	p.next = nil
	c.lastID++
	p.inFlight[c.lastID] = batch
	batch.sentAt = time.Now()
	if !c.peers.send(to, Confirm{ID: c.lastID, Slots: batch.slots}) {
		delete(p.inFlight, c.lastID)
		batch.fail()
	}
}

// onConfirmed handles the answer to a request.
func (c *readConfirmer) onConfirmed(from api.NodeID, m Confirmed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.nodes[from]
	if p == nil || p.inFlight[m.ID] == nil {
		return
	}
	batch := p.inFlight[m.ID]
	delete(p.inFlight, m.ID)
	p.isNear = p.isNear || time.Since(batch.sentAt) < nearWithin
	batch.answered, batch.refused = true, m.Refused
	close(batch.done)
	if p.next != nil && p.hasRoom() {
		c.sendNext(from, p)
	}
}

// failPeer fails all requests to a node, whose connection is lost.
func (c *readConfirmer) failPeer(node api.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.nodes[node]
	if p == nil {
		return
	}
	delete(c.nodes, node)
	for _, batch := range p.inFlight {
		batch.fail()
	}
	if p.next != nil {
		p.next.fail()
	}
}

// oldestPending returns when the oldest request was sent that a node has not answered; zero: there is none.
func (c *readConfirmer) oldestPending(node api.NodeID) (sentAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.nodes[node]
	if p == nil {
		return sentAt
	}
	for _, batch := range p.inFlight {
		if sentAt.IsZero() || batch.sentAt.Before(sentAt) {
			sentAt = batch.sentAt
		}
	}
	return sentAt
}

// onConfirm answers whether this store still is in the epochs that a primary asks about.
func (e *Engine) onConfirm(from api.NodeID, m Confirm) {
	var refused []uint16
	for i, asked := range m.Slots {
		if !e.slots.get(asked.Slot).isAtEpoch(asked.Epoch) {
			refused = append(refused, uint16(i))
		}
	}
	e.count.epochsRefused.Add(uint64(len(refused)))
	e.peers.send(from, Confirmed{ID: m.ID, Refused: refused})
}

func (s *slot) isAtEpoch(epoch api.Epoch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.engine.cluster.isFormerEpoch(epoch) && ownership.Confirms(s.log.meta.AdoptedEpoch, epoch)
}
