package replication

import (
	"context"
	"time"
)

const maintenanceInterval = time.Second

// countLatency counts an update or read that began at start and ends now.
func (e *Engine) countLatency(start time.Time) {
	took := time.Since(start)
	e.latencies.add(took)
	e.limits.pace.count(took)
}

// maintenanceLoop trims logs, watches the disk, adapts how fast copies are sent, and deletes copies that stopped arriving.
func (e *Engine) maintenanceLoop(ctx context.Context) {
	tick := time.NewTicker(maintenanceInterval)
	defer tick.Stop()
	for {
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
				e.forEachSlot(e.scheduleWork)
				e.forEachSlot(e.scheduleReconcile)
			}
			p99 := e.latencies.p99()
			e.copies.sendRate.AdjustRate(p99, e.copies.sent.Swap(false))
			e.limits.pace.learn(p99)
			e.reconcileStopped()
			e.lockEachSlot(func(s *slot) {
				s.follower.expireIncoming(now)
				if s.follower.answered {
					s.follower.reportPreparing()
				}
			})
		}
	}
}
