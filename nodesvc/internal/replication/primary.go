package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// primaryState says how far a primary is.
type primaryState uint8

const (
	primaryOpening     primaryState = iota // the in-sync set has yet to acknowledge the log: requests wait
	primaryServing                         // requests are served
	primaryHandingOver                     // the slot is being handed over: requests wait
)

// primary is what this store does for a slot of which it is the primary. It exists from the epoch in which the store
// becomes primary until another store does. Consecutive epochs of this store share it, and with it the operations in
// progress. The slot's lock guards it.
type primary struct {
	slot   *slot
	engine *Engine
	log    *replicaLog

	epoch          api.Epoch
	start          seq           // last record when the epoch began: the in-sync set acknowledges up to it before the slot opens
	shared         seq           // last record that a replica outside the in-sync set may have, see noteShared
	open           bool          // the in-sync set has acknowledged the log
	pending        []api.Replica // replicas that are joining the in-sync set: commits wait for them too
	replicas       replicas      // the others, as they are in this epoch
	hasTooFew      bool          // a record was committed by too few replicas, and they have been too few since
	abortedRestore seq           // first record of the partial restore that this epoch has aborted, see abortPartialRestore

	opsInProgress int              // updates, reads and holds in progress
	idleOps       int              // how many of them are idle, see Engine.HoldIdle
	lastOpEnded   time.Time        // when the last of the others ended
	alarms        alarmHolds       // those of them that send alarms
	delays        handoverDelays   // what must end before a handover begins
	waiting       []*pendingUpdate // updates whose record is in the log and not applied, in order
	handover      *handover        // nil: none is in progress

	releaseJoin     func()    // gives back the place in changeLimits of a replica that it adds; nil: it has none
	wantedAwaySince time.Time // when the slot of an IdleMover was first to be handed over; zero: it is where it is wanted
}

// beginEpoch starts the next epoch of this store as primary. Copies in progress continue, and so does a handover if the
// mover says so.
func (p *primary) beginEpoch(next slotConfig) {
	copies := p.replicas.copies()
	p.noteShared()
	p.open = p.open && ownership.StaysOpen(p.log.meta.Config, next) && p.engine.mover.mayServe(p)
	if p.handover != nil && !p.engine.mover.continues(p.handover, next) {
		p.endHandover()
	}
	p.giveBackJoinPlace()
	p.hasTooFew = p.hasTooFew && len(next.ISR) < p.engine.cluster.minInSync()
	p.epoch, p.start, p.pending, p.abortedRestore = next.Epoch, p.log.last, nil, 0
	p.replicas = make(replicas)
	for _, replica := range next.Others() {
		p.replicas.get(replica).owesSince = time.Now()
	}
	for replica, running := range copies {
		r := p.replicas.get(replica)
		r.state, r.copy = stateCopy, running
	}
}

// close ends what the store did as primary. Updates whose records are not applied have an unknown outcome.
func (p *primary) close() {
	if h := p.handover; h != nil && h.state == handoverSealed { // the successor has taken over
		p.slot.retry.failures = 0
		took := time.Since(h.began)
		p.engine.count.handedOver(took)
		p.engine.handoverTime.add(took)
	}
	p.endHandover()
	p.giveBackJoinPlace()
	for _, r := range p.replicas {
		r.cancelCopy()
	}
	p.slot.abandoned = append(p.slot.abandoned, p.waiting...)
	p.waiting = nil
}

func (p *primary) state() primaryState {
	switch {
	case p.handover != nil:
		return primaryHandingOver
	case p.open:
		return primaryServing
	default:
		return primaryOpening
	}
}

// isInUse reports whether a request is in progress.
func (p *primary) isInUse() bool { return p.opsInProgress > p.idleOps }

func (p *primary) slotEpoch() SlotEpoch { return SlotEpoch{Slot: p.slot.number, Epoch: p.epoch} }

// mustAcknowledge returns the replicas that must acknowledge a record and confirm a read.
func (p *primary) mustAcknowledge() []api.Replica {
	return ownership.MustAcknowledge(p.slot.config, p.pending)
}

// appendRecord appends a record to the log, and sends it to the replicas.
func (p *primary) appendRecord(kind uint8, record []byte) {
	p.log.append([]slotlog.Entry{p.log.newEntry(p.epoch, kind, record)})
	p.sendRecords()
}

// updateCommit commits the records that all replicas in mustAcknowledge have acknowledged, and opens the slot once it may be
// served.
func (p *primary) updateCommit() {
	if p.log.durableEpoch < p.epoch {
		return
	}
	commit := ownership.Committed(p.log.commit, p.log.durable, p.mustAcknowledge(), p.replicas.acked)
	if commit > p.log.commit {
		p.failTooFew(commit)
		p.log.commit = commit
		p.engine.notifyCommit(p.slot)
	}
	if !p.open && p.engine.mover.mayServe(p) &&
		ownership.MayOpen(p.slot.config, p.start, p.log.durable, p.slot.applier.applied, p.replicas.acked) {
		p.openSlot()
	}
}

func (p *primary) openSlot() {
	s := p.slot
	p.open = true
	s.notifyStatus()
	p.engine.reconciles.add(s)
	if seal := s.follower.seal; seal != nil {
		p.engine.peers.send(seal.from, Opened{SlotEpoch: p.slotEpoch(), ISR: s.config.ISR})
		s.follower.seal = nil
	}
	p.abortPartialRestore()
}

// takeWaiting removes the update that waits for a record to be applied, and returns it; nil if there is none.
func (p *primary) takeWaiting(at seq) (done *pendingUpdate) {
	if len(p.waiting) > 0 && p.waiting[0].seq <= at {
		if p.waiting[0].seq == at {
			done = p.waiting[0]
		}
		p.waiting = p.waiting[1:]
	}
	return done
}

// isAnyFull reports whether the disk of a replica that must acknowledge records is full.
func (p *primary) isAnyFull() bool {
	return slices.ContainsFunc(p.mustAcknowledge(), func(replica api.Replica) bool {
		r := p.replicas[replica]
		return r != nil && r.full
	})
}

// trimMemory frees the records that are applied and that no replica will be sent from memory.
func (p *primary) trimMemory() {
	applied := p.slot.applier.applied
	keep := applied
	for _, r := range p.replicas {
		if r.started && r.sent >= applied-min(applied, tailRecordsMax) {
			keep = min(keep, r.sent)
		}
	}
	p.log.trimMemory(keep)
}
