package replication

import (
	"errors"

	"github.com/stead-io/stead/api"
)

// A primary yields its slot to a follower although it is the wanted one, if it has no room to serve it or its state is unsound.
// A disk that has only entered its reserve is no reason: the store would refuse the writes as a follower too, and it has the keys' files
// in place, for which the successor may have no room.

var errUnsound = errors.New("the primary's state differs from that of the sound replicas")

// yieldTo returns the replica that is to serve the slot instead of this store. found is false if there is none, or no reason.
func (p *primary) yieldTo() (successor api.Replica, found bool) {
	isUnsound := p.slot.check.isUnsound
	hasReason := isUnsound || p.engine.disk.low.Load() || p.engine.disk.serviceFull.Load()
	if !hasReason || len(p.pending) > 0 || p.engine.options.WithoutLog {
		return successor, false
	}
	successor, found = p.pickSuccessor()
	return successor, found && (isUnsound || p.replicas.isReady(successor))
}

// reportRoom tells the primary if it has changed whether this store has room.
func (f *follower) reportRoom() {
	if now := f.engine.disk.hasNoRoom() && !f.engine.options.WithoutLog; now != f.noRoom {
		f.noRoom = now
		f.engine.peers.send(f.following.Node, NoRoom{SlotEpoch: f.slotEpoch(), Full: now})
	}
}

// onNoRoom handles the report of a replica.
func (p *primary) onNoRoom(from api.Replica, m NoRoom) {
	if r := p.replicas[from]; r != nil {
		r.noRoom = m.Full
		p.engine.reconciles.add(p.slot)
	}
}

// lacksRoom reports whether a replica has said that it has no room.
func (rs replicas) lacksRoom(replica api.Replica) bool {
	return rs[replica] != nil && rs[replica].noRoom
}

// Sizes returns, by slot, about how many bytes other nodes would have to store of this store's slots. It ends with the last one.
func (e *Engine) Sizes() (bytes []uint64) {
	e.slots.each(func(s *slot) {
		if _, holds := s.holding(); holds {
			bytes = append(bytes, make([]uint64, max(0, int(s.number)+1-len(bytes)))...)
			bytes[s.number] = s.size()
		}
	})
	return bytes
}
