package replication

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api/ownership"
)

// Stats are counts since the engine was opened, and gauges.
type Stats struct {
	Updates, Reads, Unknown       uint64 // finished; Unknown are updates whose outcome is not known
	EpochsRefused                 uint64 // messages rejected because their epoch had passed
	BytesOut, BytesIn             uint64 // of copies
	CopiesOut, CopiesIn           uint64 // finished
	HandOvers, HandOversBacked    uint64 // done; put off because requests did not end in time
	Parked                        int64  // updates and reads that wait until a slot is served
	LagRecords                    uint64 // most records of a slot that a replica has yet to acknowledge
	LagBytes                      uint64 // most bytes, likewise
	Primaries, Followers, Joining int    // slots by this store's role
	// Freezes counts handovers by how long the slot was not served, in the buckets of FreezeBuckets and one above.
	Freezes   [len(FreezeBuckets) + 1]uint64
	FreezeSum time.Duration
	DiskFull  bool
	Proposals uint64 // sent to the control plane
	Refused   uint64 // of these, refused
}

// FreezeBuckets are the upper bounds of the buckets of Stats.Freezes.
var FreezeBuckets = [...]time.Duration{
	time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond, 10 * time.Millisecond, 20 * time.Millisecond,
	50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, time.Second, 10 * time.Second,
}

// counters are the counts of Stats.
type counters struct {
	updates, reads, unknown, epochsRefused, bytesOut, bytesIn, copiesOut, copiesIn atomic.Uint64
	handOvers, backedOff, proposals, refused                                       atomic.Uint64
	caughtUp                                                                       atomic.Uint64 // bytes of records sent to replicas that were not in sync
	parked                                                                         atomic.Int64
	freezes                                                                        [len(FreezeBuckets) + 1]atomic.Uint64
	freezeSum                                                                      atomic.Int64
}

// handedOver counts a handover, during which the slot was not served for a time.
func (c *counters) handedOver(frozen time.Duration) {
	c.handOvers.Add(1)
	c.freezeSum.Add(int64(frozen))
	bucket := 0
	for bucket < len(FreezeBuckets) && frozen > FreezeBuckets[bucket] {
		bucket++
	}
	c.freezes[bucket].Add(1)
}

// Stats returns what the node's metrics show.
func (e *Engine) Stats() Stats {
	c := &e.count
	stats := Stats{
		Updates: c.updates.Load(), Reads: c.reads.Load(), Unknown: c.unknown.Load(), EpochsRefused: c.epochsRefused.Load(),
		BytesOut: c.bytesOut.Load(), BytesIn: c.bytesIn.Load(), CopiesOut: c.copiesOut.Load(), CopiesIn: c.copiesIn.Load(),
		HandOvers: c.handOvers.Load(), HandOversBacked: c.backedOff.Load(), Proposals: c.proposals.Load(), Refused: c.refused.Load(),
		Parked: c.parked.Load(), FreezeSum: time.Duration(c.freezeSum.Load()), DiskFull: e.disk.hasNoRoom(),
	}
	for i := range c.freezes {
		stats.Freezes[i] = c.freezes[i].Load()
	}
	e.slots.readEach(func(s *slot) { s.addStats(&stats) })
	return stats
}

func (s *slot) addStats(stats *Stats) {
	switch {
	case s.primary != nil:
		stats.Primaries++
		for _, replica := range s.config.Others() {
			if acked, _ := s.primary.replicas.acked(replica); s.log.last > acked {
				stats.LagRecords = max(stats.LagRecords, uint64(s.log.last-acked))
				stats.LagBytes = max(stats.LagBytes, s.log.bytesAfter(acked))
			}
		}
	case s.follower.incoming != nil:
		stats.Joining++
	case s.config.InSync(s.engine.options.Self):
		stats.Followers++
	}
}

// Slots lists the slots in which this store has a role, or of which it has state.
func (e *Engine) Slots() []ownership.Holding {
	held := []ownership.Holding{}
	e.slots.each(func(s *slot) {
		if holding, ok := s.holding(); ok {
			holding.LogBytes = e.options.Log.Size(s.number)
			held = append(held, holding)
		}
	})
	return held
}

func (s *slot) holding() (h ownership.Holding, ok bool) {
	s.mu.lockToRead()
	defer s.mu.Unlock()
	h = ownership.Holding{
		Slot: s.number, Epoch: s.log.meta.AdoptedEpoch, Role: s.role(),
		Last: s.log.last, Committed: s.log.commit, Applied: s.applier.applied,
	}
	return h, h.Role != "outside" || s.log.meta.HasState
}

func (s *slot) role() string {
	switch p := s.primary; {
	case p != nil && p.handover != nil && p.handover.state == handoverSealed:
		return "sealed"
	case p != nil && p.open:
		return "primary"
	case p != nil:
		return "opening"
	case s.follower.incoming != nil:
		return "joining"
	case s.config.InSync(s.engine.options.Self):
		return "backup"
	default:
		return "outside"
	}
}
