package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// WouldWriteAlone reports whether this store is the primary of a slot that should have other replicas, and its next record would be the
// first that none of them gets. Until that record, another replica can take the slot back if this store turns out to be damaged.
func (e *Engine) WouldWriteAlone(number api.Slot) bool {
	s := e.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.primary
	if p == nil || len(s.want) < 2 {
		return false
	}
	if len(s.config.ISR) == 1 {
		return p.log.last == p.shared
	}
	// A replica that has gone stays in sync until a request waits for it.
	now := time.Now()
	return !slices.ContainsFunc(s.config.Others(), func(replica api.Replica) bool { return p.replicaStatus(replica, now).Up })
}

// noteShared notes at the end of an epoch which records the other replicas have. A new primary does not know, and assumes that they
// have all.
func (p *primary) noteShared() {
	switch {
	case p.epoch == 0:
		p.shared = p.log.last
	case len(p.log.meta.Config.ISR) > 1:
		p.shared = max(p.shared, p.log.commit)
	}
}
