package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

const (
	handoverRetryFirst    = 50 * time.Millisecond // delay after a handover that failed; doubles with each further failure
	handoverDoublingsMax  = 5                     // how often that delay doubles
	forceAfterFailures    = 5                     // failed handovers before the next one seals although operations are in progress
	forcedHandoverTimeout = 3 * time.Second       // how long such a handover may take until it seals
	sealTimeout           = 3 * time.Second       // how long the other store may take to take over, before this one serves again
	sealRetryDelay        = time.Second           // delay after a handover that was sealed and then ended
)

// handoverState says how far a handover is.
type handoverState uint8

const (
	handoverWaiting handoverState = iota // until the operations in progress have ended
	handoverCopied                       // the other store has a copy of the state (state hooks only)
	handoverSealed                       // this store has promised to serve no more in this epoch
)

// handover moves a slot to another primary. Requests wait for as long as it lasts.
type handover struct {
	to       api.Replica
	state    handoverState
	forced   bool // seal without waiting for operations in progress: updates that have not appended a record fail
	began    time.Time
	sealedAt time.Time
	release  func() // gives back the place in changeLimits.handovers
}

// handoverRetry is when a slot may be handed over again, after handovers that failed.
type handoverRetry struct {
	failures int // in a row
	at       time.Time
}

// backOff delays the next handover, for longer after each failure.
func (r *handoverRetry) backOff(now time.Time) {
	r.at = now.Add(handoverRetryFirst << min(r.failures, handoverDoublingsMax))
	r.failures++
}

// startHandover makes new requests wait. The slot is handed to the other store once the operations in progress have ended.
func (p *primary) startHandover(to api.Replica, now time.Time) {
	s := p.slot
	if p.awaitsAlarms(now) || p.delays.areAwaited(now, &p.engine.delayLimit) || now.Before(s.retry.at) {
		return
	}
	release := p.engine.limits.handovers.acquire(s)
	if release == nil {
		if s.hasStoppedAlarms(now) { // the next place is for this slot
			p.alarms.stoppedUntil = now.Add(alarmsStopTime)
		}
		return
	}
	p.handover = &handover{to: to, forced: s.retry.failures >= forceAfterFailures, began: now, release: release}
	s.notifyStatus()
	p.engine.reconciles.add(s)
}

// endHandover ends the handover. If this store is still primary, it serves requests again.
func (p *primary) endHandover() {
	if p.handover == nil {
		return
	}
	if p.handover.state == handoverSealed {
		p.slot.retry.at = time.Now().Add(sealRetryDelay)
	}
	p.delays.stayNear(p.handover, time.Now())
	p.handover.release()
	p.handover = nil
	p.slot.notifyStatus()
}

// advanceHandover seals the slot once no operation is in progress and every replica has all records. If that takes too long, it
// ends the handover, to be tried again later. Once the slot is sealed, it proposes Abort if the other store has not taken over
// within sealTimeout.
func (p *primary) advanceHandover(now time.Time) {
	s, h := p.slot, p.handover
	if h.state == handoverSealed {
		if now.Sub(h.sealedAt) > sealTimeout {
			s.propose(ownership.Abort, s.config.Primary, s.config.ISR, false)
		}
		return
	}
	isReady := (p.opsInProgress == 0 || h.forced) && p.replicas.follows(h.to)
	if isReady && ownership.MaySeal(s.config, h.to, p.pending, p.log.last, p.log.commit, p.replicas.acked) {
		h.state, h.sealedAt = handoverSealed, now
		p.engine.peers.send(h.to.Node, Seal{SlotEpoch: p.slotEpoch(), Last: p.log.last, Leaving: p.engine.leaving.Load()})
		return
	}
	if now.Sub(h.began) < p.engine.options.DrainTimeout || h.state == handoverCopied && !p.replicaStatus(h.to, now).Silent {
		return
	}
	if s.retry.failures < forceAfterFailures || now.Sub(h.began) > forcedHandoverTimeout {
		s.retry.backOff(now)
		p.engine.count.backedOff.Add(1)
		p.endHandover()
	}
}

// pickSuccessor returns a replica that can take over when this node stops: the first that is wanted, or any. One that is preparing for
// the slot comes later, and an unsteady one last.
func (p *primary) pickSuccessor() (successor api.Replica, found bool) {
	s, now := p.slot, time.Now()
	best := 4 * (len(s.want) + 1)
	for _, replica := range s.config.Others() {
		is := p.replicaStatus(replica, now)
		if !is.Up || !is.Known || is.Silent || is.Blocked || is.Leaving || !p.replicas.follows(replica) {
			continue
		}
		if p.engine.cluster.isCutOff(replica.Node) {
			continue
		}
		rank := slices.Index(s.want, replica.Node)
		if rank < 0 {
			rank = len(s.want)
		}
		if !p.replicas.isReady(replica) {
			rank += len(s.want) + 1
		}
		if node, _ := p.engine.cluster.node(replica.Node); node.Unsteady {
			rank += 2 * (len(s.want) + 1)
		}
		if rank < best {
			successor, found, best = replica, true, rank
		}
	}
	return successor, found
}
