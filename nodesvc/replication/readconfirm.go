package replication

import (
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
	engine *Engine

	mu     sync.Mutex
	peers  map[api.NodeID]*peerRequests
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
	sentAt  time.Time
	slots   []SlotEpoch
	answers []*confirmation // to slots, in the same order
	bySlot  map[SlotEpoch]*confirmation
}

// confirmation is the answer for one slot and epoch, shared by the reads that need it.
type confirmation struct {
	done chan struct{}
	ok   bool // written before done is closed
}

func (a *confirmation) resolve(ok bool) {
	a.ok = ok
	close(a.done)
}

func newReadConfirmer(engine *Engine) *readConfirmer {
	return &readConfirmer{engine: engine, peers: make(map[api.NodeID]*peerRequests)}
}

// ask asks a replica whether it still is in an epoch of a slot.
func (c *readConfirmer) ask(replica api.Replica, slot SlotEpoch) *confirmation {
	if hello, connected := c.engine.peer(replica.Node); !connected || hello.Store != replica.Store {
		refused := &confirmation{done: make(chan struct{})}
		refused.resolve(false)
		return refused
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[replica.Node]
	if p == nil {
		p = &peerRequests{inFlight: make(map[uint64]*confirmBatch)}
		c.peers[replica.Node] = p
	}
	if p.next == nil {
		p.next = &confirmBatch{bySlot: make(map[SlotEpoch]*confirmation)}
	}
	a := p.next.add(slot)
	if p.hasRoom() {
		c.sendNext(replica.Node, p)
	}
	return a
}

func (b *confirmBatch) add(slot SlotEpoch) *confirmation {
	if a := b.bySlot[slot]; a != nil {
		return a
	}
	a := &confirmation{done: make(chan struct{})}
	b.bySlot[slot] = a
	b.slots, b.answers = append(b.slots, slot), append(b.answers, a)
	return a
}

// fail resolves all confirmations as refused.
func (b *confirmBatch) fail() {
	for _, a := range b.answers {
		a.resolve(false)
	}
}

// sendNext sends the next request to a node. c.mu is held.
func (c *readConfirmer) sendNext(to api.NodeID, p *peerRequests) {
	batch := p.next
	p.next = nil
	c.lastID++
	p.inFlight[c.lastID] = batch
	batch.sentAt = time.Now()
	if !c.engine.send(to, Confirm{ID: c.lastID, Slots: batch.slots}) {
		delete(p.inFlight, c.lastID)
		batch.fail()
	}
}

// onConfirmed handles the answer to a request.
func (c *readConfirmer) onConfirmed(from api.NodeID, m Confirmed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[from]
	if p == nil || p.inFlight[m.ID] == nil {
		return
	}
	batch := p.inFlight[m.ID]
	delete(p.inFlight, m.ID)
	p.isNear = p.isNear || time.Since(batch.sentAt) < nearWithin
	refused := make(map[uint16]bool, len(m.Refused))
	for _, position := range m.Refused {
		refused[position] = true
	}
	for i, a := range batch.answers {
		a.resolve(!refused[uint16(i)])
	}
	if p.next != nil && p.hasRoom() {
		c.sendNext(from, p)
	}
}

// failPeer fails all requests to a node, whose connection is lost.
func (c *readConfirmer) failPeer(node api.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[node]
	if p == nil {
		return
	}
	delete(c.peers, node)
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
	p := c.peers[node]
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
		if !e.slot(asked.Slot).isAtEpoch(asked.Epoch) {
			refused = append(refused, uint16(i))
		}
	}
	e.count.epochsRefused.Add(uint64(len(refused)))
	e.send(from, Confirmed{ID: m.ID, Refused: refused})
}

func (s *slot) isAtEpoch(epoch api.Epoch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.engine.cluster.isFormerEpoch(epoch) && ownership.Confirms(s.log.meta.AdoptedEpoch, epoch)
}
