package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// progressState says what a primary sends to a replica, as in etcd/raft.
type progressState uint8

const (
	stateProbe     progressState = iota // Start: the replica has yet to say how far its log agrees
	stateReplicate                      // records
	stateCopy                           // a copy of the slot's state: its log cannot be continued
)

// progress is what a primary knows of another replica in the current epoch.
type progress struct {
	replica api.Replica
	state   progressState
	// started: the replica answered Start on the present connection. It has in stateReplicate, never in stateProbe.
	started     bool
	startSentAt time.Time // when Start was sent last

	known     bool      // acked is of this epoch
	acked     seq       // last record that it acknowledged
	sent      seq       // last record that was sent on the present connection
	inBulk    bool      // the bulkSender sends it the next records
	live      bool      // it was sent all records but a few: new ones are sent at once
	owesSince time.Time // since when an acknowledgement is due; zero: none is
	full      bool      // its disk is nearly full
	hasLost   bool      // it lacks records that it has acknowledged
	preparing bool      // its service needs time before it can serve the slot
	noRoom    bool      // its disk, or that of its service, is nearly full

	blocked      string // why the slot is not given to it until blockedUntil
	blockedUntil time.Time

	copy     *outgoingCopy // in progress; nil: none
	copiedAt seq           // last record that its last complete copy includes

	// Of a service without a log: a dry run of the copy is in progress, and when the last one succeeded.
	dryRunning bool
	dryRunAt   time.Time
}

// blockedFor is how long a slot is not offered again to a replica that refused it.
const blockedFor = 5 * time.Second

// cancelCopy ends a copy in progress.
func (r *progress) cancelCopy() {
	if r.copy != nil {
		r.copy.cancel()
	}
}

// disconnected is called when what was sent to the replica may be lost. Until it has answered Start, it is sent no records.
func (r *progress) disconnected() {
	r.started, r.live, r.preparing, r.noRoom = false, false, false, false
	if r.state == stateReplicate {
		r.state = stateProbe
	}
}

// block stops giving the slot to the replica for blockedFor. Operators see why.
func (r *progress) block(why string, now time.Time) {
	r.blocked, r.blockedUntil = why, now.Add(blockedFor)
}

// sentUpTo records that records up to last were sent, so that an acknowledgement is due.
func (r *progress) sentUpTo(last seq) {
	if r.owesSince.IsZero() {
		r.owesSince = time.Now()
	}
	r.sent = last
}

// acknowledge records that the replica's disk has the log up to at; last is what it is to acknowledge.
func (r *progress) acknowledge(at, last seq, full bool) {
	if at > r.acked || !r.known {
		r.owesSince = time.Now()
	}
	r.acked, r.known, r.full = at, true, full
	if r.acked >= last {
		r.owesSince = time.Time{}
	}
}

// replicas are the other replicas of a slot that its primary has dealt with in the current epoch.
type replicas map[api.Replica]*progress

// get returns the progress of a replica, which it adds if need be.
func (rs replicas) get(replica api.Replica) *progress {
	r := rs[replica]
	if r == nil {
		r = &progress{replica: replica}
		rs[replica] = r
	}
	return r
}

// follows reports whether a replica has answered Start on the present connection. One that has not, because its process has just
// started, ignores a Seal: requests would wait until sealTimeout.
func (rs replicas) follows(replica api.Replica) bool {
	r := rs[replica]
	return r != nil && r.started
}

// acked returns the last record that a replica acknowledged; known is false if it has not acknowledged any in this epoch.
func (rs replicas) acked(replica api.Replica) (at seq, known bool) {
	r := rs[replica]
	if r == nil {
		return 0, false
	}
	return r.acked, r.known
}

func (rs replicas) copies() map[api.Replica]*outgoingCopy {
	running := make(map[api.Replica]*outgoingCopy)
	for replica, r := range rs {
		if r.copy != nil {
			running[replica] = r.copy
		}
	}
	return running
}

// oldestCopySeq returns the last record that all copies in progress include: the records after it will be needed. ok is
// false if there are no copies.
func (rs replicas) oldestCopySeq() (at seq, ok bool) {
	for _, r := range rs {
		if r.copy != nil && (!ok || r.copy.offer.Seq < at) {
			at, ok = r.copy.offer.Seq, true
		}
	}
	return at, ok
}

// oldestNeededSeq returns the last record that all replicas have which were copied to, or are sent the log. ok is false
// if there are none.
func (rs replicas) oldestNeededSeq() (at seq, ok bool) {
	for _, r := range rs {
		has := max(r.copiedAt, r.acked)
		if r.state != stateCopy && (r.started || r.copiedAt > 0) && (!ok || has < at) {
			at, ok = has, true
		}
	}
	return at, ok
}

// onStarted handles a replica's answer to Start: how far its log agrees with this one.
func (p *primary) onStarted(from api.Replica, m Started) {
	r := p.replicas[from]
	if r == nil {
		return
	}
	p.noteLoss(r, m)
	r.started, r.state, r.sent, r.live = true, stateReplicate, m.Last, m.Last == p.log.last
	if m.Need || r.copy != nil {
		r.state = stateCopy
	}
	if r.state == stateReplicate {
		p.recordAck(r, m.Last, m.Digest, false)
	} else if !p.slot.config.InSync(from) {
		r.owesSince = time.Time{}
	}
	p.resetAcked(r)
	p.engine.workers.add(p.slot)
	p.engine.reconciles.add(p.slot)
}

// onAck handles a replica's report of how far its disk has the log.
func (p *primary) onAck(from api.Replica, m Ack) {
	if r := p.replicas[from]; r != nil {
		p.recordAck(r, m.Seq, m.Digest, m.Full)
		p.engine.peers.acked.add(from.Node, time.Now())
		p.engine.bulk.onAck(from.Node)
		p.slot.advance()
		p.slot.scheduleApply()
		if !p.slot.config.InSync(from) || m.Full {
			p.engine.reconciles.add(p.slot) // it may be able to join now, or have to leave
		}
	}
}

// recordAck counts an acknowledgement, unless the replica's log differs from this one: then it needs a copy.
func (p *primary) recordAck(r *progress, at seq, digest uint64, full bool) {
	if at > p.log.last || r.known && at < r.acked {
		return
	}
	if own, ok := p.log.digestAt(at); ok && own != digest {
		p.engine.logger.Error("a replica's log differs", "slot", p.slot.number, "replica", r.replica.Node, "seq", at)
		r.block("its log differs from the primary's", time.Now())
		r.disconnected()
		r.state = stateCopy
	} else {
		last := p.log.last
		if r.state == stateReplicate {
			last = r.sent
		}
		r.acknowledge(at, last, full)
	}
	p.resetAcked(r)
}

// resetAcked forgets what a replica acknowledged before a copy: the copy replaces its log, and may end earlier. Replicas
// that are in sync or joining keep their log.
func (p *primary) resetAcked(r *progress) {
	if r.state == stateCopy && !slices.Contains(p.mustAcknowledge(), r.replica) {
		r.known, r.acked, r.owesSince = false, 0, time.Time{}
	}
}

// replicaStatus is how a replica looks now, for ownership.Next.
func (p *primary) replicaStatus(replica api.Replica, now time.Time) ownership.ReplicaStatus {
	e := p.engine
	hello, connected := e.peers.hello(replica.Node)
	is := ownership.ReplicaStatus{
		Up:      p.slot.isSelf(replica) || connected && hello.Store == replica.Store && e.cluster.isUp(replica),
		Leaving: connected && e.stopping.contains(replica.Node, hello.Nonce),
	}
	r := p.replicas[replica]
	if r == nil {
		return is
	}
	allSent := r.state == stateReplicate && r.sent == p.log.last // so the log had every record that the replica lacked
	is.Acked, is.Known = r.acked, r.known
	is.CaughtUp = allSent && r.known && p.log.last-r.acked <= joinLagMax
	is.Blocked = p.blockedReason(r, now) != ""
	is.Silent = r.hasLost || r.state == stateCopy && p.slot.config.InSync(replica) ||
		r.full && e.cluster.hasFailed(replica.Node) || // it still responds, but no write succeeds while it is in sync
		!connected && (e.cluster.hasFailed(replica.Node) || p.goesOnWithout(r)) ||
		p.isSilent(r, now) || e.peers.isSilent(replica.Node, e.confirms.oldestPending(replica.Node), now)
	return is
}

func isOverdue(since, now time.Time, timeout time.Duration) bool {
	return !since.IsZero() && now.Sub(since) > timeout
}

// diskNearlyFull is why a replica without space neither joins a slot nor takes a copy of it.
const diskNearlyFull = "its disk is nearly full"

// blockedReason is why a replica is not given the slot for now, or empty. Either it refused the slot, or it is not in sync and
// its disk is full: if it joined, the slot would take no writes.
func (p *primary) blockedReason(r *progress, now time.Time) string {
	switch {
	case now.Before(r.blockedUntil):
		return r.blocked
	case r.full && !p.slot.config.InSync(r.replica):
		return diskNearlyFull
	default:
		return ""
	}
}
