package replication

import (
	"context"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

const (
	maintenanceInterval = time.Second
	pulseInterval       = paceInterval / 2
	// ticksPerFullVisit says how often maintenanceLoop visits the resting slots too, in case one of them needs it after all.
	ticksPerFullVisit = 60
)

// countLatency counts an update or read that began at start and ends now.
func (e *Engine) countLatency(start time.Time) {
	took := time.Since(start)
	e.latencies.add(took)
	e.limits.pace.count(took)
}

// pulseLoop shows that the process runs, and adjusts the pace of changes. It waits for neither slots nor disks.
func (e *Engine) pulseLoop(ctx context.Context) {
	tick := pace.NewTicker(pulseInterval)
	defer tick.Stop()
	for pulses := 1; ; pulses++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		e.peers.suspensions.running(time.Now()) // the time of the tick is from before a suspension
		if pulses%int(paceInterval/pulseInterval) == 0 {
			e.limits.pace.adjust()
		}
	}
}

// maintenanceLoop trims logs, watches the disk, adapts how fast copies are sent, deletes copies that stopped arriving, and
// looks again at slots that are not where they are wanted.
func (e *Engine) maintenanceLoop(ctx context.Context) {
	tick := pace.NewTicker(maintenanceInterval)
	defer tick.Stop()
	for ticks := 1; ; ticks++ {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			e.archiving.limitHold(now)
			if err := e.trimmer.run(now); err != nil {
				e.fail(err)
				return
			}
			if e.disk.update() {
				// Reports it to the primaries: while they refuse writes they receive no other acknowledgement.
				e.slots.each(e.workers.add)
				e.slots.each(e.reconciles.add)
				e.slots.activateAll()
			}
			p99 := e.latencies.p99()
			e.copies.sendRate.AdjustRate(p99, e.copies.sent.Swap(false))
			e.limits.pace.learn(p99)
			e.reconcileStopped()
			e.slots.activatePreparing(e.states.isPreparing)
			if ticks%ticksPerFullVisit == 0 {
				e.slots.activateAll()
			}
			e.slots.eachActive(func(s *slot) { s.maintain(now) })
		}
	}
}

// maintain is the visit of maintenanceLoop. Whatever it does belongs in needsVisits, too.
func (s *slot) maintain(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repay()
	if s.isUnfinished() {
		s.engine.reconciles.add(s)
	}
	s.follower.expireIncoming(now)
	if s.follower.answered {
		s.follower.reportPreparing()
	}
	s.restIfSettled()
}
