package replication

import "github.com/stead-io/stead/api"

// A replica that has a slot's records may still need time before its service can serve the slot, see Preparer. It says so to the
// primary, which keeps the slot until then. Requests would otherwise wait at the new primary.

// stillPreparing is why a replica is not given the slot although it has the state. Operators see it.
const stillPreparing = "its service is preparing for the slot"

// isPreparing reports whether the service still needs time before it can serve a slot.
func (s *serviceStates) isPreparing(number api.Slot) bool {
	preparer, ok := s.service.(Preparer)
	return ok && !preparer.IsPrepared(number)
}

// reportPreparing tells the primary if it has changed whether this store is preparing for the slot.
func (f *follower) reportPreparing() {
	if !f.logsAgree {
		return
	}
	f.reportRoom()
	if now := f.engine.states.isPreparing(f.slot.number) || f.noRoom; now != f.preparing {
		f.preparing = now
		f.engine.peers.send(f.following.Node, Preparing{SlotEpoch: f.slotEpoch(), Preparing: now})
	}
}

// onPreparing handles the report of a replica.
func (p *primary) onPreparing(from api.Replica, m Preparing) {
	if r := p.replicas[from]; r != nil {
		r.preparing = m.Preparing
		p.engine.reconciles.add(p.slot)
	}
}

// isReady reports whether the slot can be handed to a replica now, without requests having to wait for long.
func (rs replicas) isReady(replica api.Replica) bool {
	return rs.follows(replica) && !rs[replica].preparing
}
