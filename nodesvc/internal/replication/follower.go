package replication

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// follower is what this store does for a slot of which another store is primary: it follows that store's log, takes over
// from it, receives a copy, and deletes its state. The slot's lock guards it.
type follower struct {
	slot   *slot
	engine *Engine
	log    *replicaLog

	followState
	seal     *receivedSeal // not nil: this store is to take over. It stays until the slot is served here or the epoch has passed
	incoming *incomingCopy // nil: no copy is being received
	work     stateWork     // what is being done to this store's state of the slot

	dispute         dispute   // the last one; zero: there was none
	reportedIn      api.Epoch // the last epoch in which the control plane has got the end of the log
	damageKnownFrom api.Epoch // the first epoch after the control plane has learned that the slot is damaged; 0: it has not
}

// followState is what a follower and its primary have sent each other on the present connection.
type followState struct {
	following api.Replica // the primary; zero: there is none, or this store is primary
	logsAgree bool        // records may follow. If not, this store needs a copy, or waits for Start
	answered  bool        // Started was sent
	ackedSeq  seq         // record in the last Ack sent
	ackedFull bool        // whether the last Ack said that the disk is nearly full
	preparing bool        // the primary was told that the service is preparing for the slot
	noRoom    bool        // the primary was told that a disk is nearly full
}

// stateWork is work on the state that a store has of a slot. Until it is done the store does not become primary.
type stateWork uint8

const (
	workNone      stateWork = iota
	workReplacing           // a copy, which has arrived, replaces the state
	workDeleting            // the state is to be deleted, or being deleted
)

// isOutdated reports whether a message of an epoch is to be rejected: this store has adopted a higher one.
func (f *follower) isOutdated(epoch api.Epoch) bool {
	return f.engine.cluster.isFormerEpoch(epoch) || ownership.CheckEpoch(f.log.meta.AdoptedEpoch, epoch) == ownership.Refuse
}

// sendStale rejects a message of an epoch that has passed.
func (f *follower) sendStale(to api.Replica) {
	f.engine.count.epochsRefused.Add(1)
	f.engine.peers.send(to.Node, Stale{f.slotEpoch()})
}

func (f *follower) slotEpoch() SlotEpoch {
	return SlotEpoch{Slot: f.slot.number, Epoch: f.log.meta.AdoptedEpoch}
}

// onStart begins to follow the primary of an epoch. It truncates the log to the records that both logs have. If this store has
// committed more than those, it objects, and needs a copy if they are given up. A store that is not in sync and has a full disk must not
// join: it says that it needs a copy, and refuses it when it is offered.
func (f *follower) onStart(from api.Replica, m Start) {
	s := f.slot
	if from != m.Primary || f.isOutdated(m.Epoch) || s.primary != nil && s.primary.epoch >= m.Epoch {
		f.sendStale(from)
		return
	}
	next := slotConfig{Epoch: m.Epoch, Primary: m.Primary, ISR: m.ISR}
	if f.work == workDeleting || s.isUnreported(m.Epoch) || f.ignoresDamaged(next) {
		return // the primary will send Start again
	}
	if m.Epoch > s.config.Epoch {
		s.config, s.configPosition = next, 0
		s.notifyStatus()
	}
	s.stepDown()
	s.otherEpoch = m.Epoch
	shared := ownership.CommonPrefix(f.log.meta.History, f.log.last, m.History, m.Last)
	if !f.log.meta.IsDamaged && f.objectsTo(m, shared) {
		f.followState = followState{}
		f.log.persistEpoch(next, nil)
		return
	}
	f.log.meta.AckedEpoch = max(f.log.meta.AckedEpoch, m.Epoch)
	needsCopy := shared < max(s.applier.reached(), f.log.knownCommit()) || shared < f.log.meta.Base || f.incoming != nil || s.check.isUnsound ||
		f.log.meta.IsDamaged || f.engine.disk.isFull() && !next.InSync(f.engine.options.Self)
	f.followState = followState{following: from, logsAgree: !needsCopy}
	if needsCopy {
		f.log.persistEpoch(next, nil)
	} else {
		f.log.followEpoch(next, m.History, shared)
		f.log.learnCommit(m.Commit)
	}
	f.engine.workers.add(s)
}

// onAppend appends the records that follow this store's last one, and learns how far the primary has committed.
func (f *follower) onAppend(from api.Replica, m Append) {
	if f.isOutdated(m.Epoch) {
		f.sendStale(from)
		return
	}
	if !f.isFollowing(from, m.Epoch) {
		return // it was sent on an earlier connection, or before Start
	}
	entries := m.Entries
	for len(entries) > 0 && entries[0].Seq <= f.log.last {
		entries = entries[1:]
	}
	if len(entries) > 0 && entries[0].Seq == f.log.last+1 {
		f.log.append(entries)
	}
	f.log.learnCommit(m.Commit)
}

// onCommit learns how far the primary has committed.
func (f *follower) onCommit(from api.Replica, m Commit) {
	if f.isFollowing(from, m.Epoch) {
		f.log.learnCommit(m.Seq)
	}
}

func (f *follower) isFollowing(primary api.Replica, epoch api.Epoch) bool {
	return epoch == f.log.meta.AdoptedEpoch && f.logsAgree && f.following == primary
}

// sendAcks reports to the primary what has reached the disk since the last call: the epoch first, then records.
func (f *follower) sendAcks() {
	if f.following == (api.Replica{}) || f.log.durableEpoch < f.log.meta.AdoptedEpoch {
		return
	}
	if !f.answered && f.log.meta.AckedEpoch == f.log.meta.AdoptedEpoch {
		f.answered, f.ackedSeq, f.ackedFull = true, f.log.durable, false
		f.reportPreparing() // first: the answer may get this store the slot
		f.engine.peers.send(f.following.Node, Started{
			SlotEpoch: f.slotEpoch(), Last: f.log.durable, Need: !f.logsAgree, Digest: f.durableDigest(),
		})
	}
	if full := f.engine.disk.isFull(); f.logsAgree && f.answered && (f.log.durable > f.ackedSeq || full != f.ackedFull) {
		f.ackedSeq, f.ackedFull = f.log.durable, full
		f.engine.peers.send(f.following.Node, Ack{SlotEpoch: f.slotEpoch(), Seq: f.log.durable, Digest: f.durableDigest(), Full: full})
	}
}

// durableDigest is the digest of the log at the last record on disk. The primary does not use that of a store that needs a
// copy.
func (f *follower) durableDigest() uint64 {
	digest, ok := f.log.digestAt(f.log.durable)
	if !ok && f.logsAgree {
		digest = f.log.readDigest(f.log.durable)
	}
	return digest
}

// peerDisconnected stops following the primary until it sends Start again.
func (f *follower) peerDisconnected(replica api.Replica) {
	if f.following == replica {
		f.logsAgree = false
	}
}
