package restarts

import (
	"context"
	"time"
)

// Limits of time. Requests wait for some of them.
const (
	// slotsInterval is how often the number of slots is read. A batch of slots is complete when none has arrived for this time.
	slotsInterval = 250 * time.Millisecond
	// batchMax is how long a restart waits for more slots.
	batchMax = 2 * time.Second
	// The pause between two restarts doubles from pauseMin to pauseMax. It begins again after pauseReset without a restart.
	pauseMin   = 500 * time.Millisecond
	pauseMax   = 4 * time.Second
	pauseReset = 30 * time.Second
	// quietTime is after how long without a further outdated key the service is restarted although no request waits. Its jobs cannot
	// write to those keys before that.
	quietTime = 5 * time.Second
	// placedMax is how long a restart waits until the files of all slots are in place. Files that come later need another restart.
	placedMax = time.Second
	// drainMax is how long a restart waits for the requests that it can send again, or longer for the grace of sockets. After that,
	// they have until the process ends.
	drainMax = 2 * time.Second
)

// Run restarts the service whenever that is needed, until the sidecar stops. It completes a restart that has begun, unless ctx ends.
func (r *Restarter) Run(ctx context.Context) {
	defer close(r.done)
	ticker := time.NewTicker(slotsInterval)
	defer ticker.Stop()
	var pace pace
	var quiet quiet
	hadSlots := false
	for !r.isStopping(ctx) {
		select {
		case <-ctx.Done():
		case <-r.config.Stopping:
		case <-r.current.Load().wanted:
			r.awaitBatch(ctx, pace.earliest())
			hadSlots = r.config.Slots.Served() > 0
			r.restart(ctx, "the files of keys have changed under it")
			pace.record(time.Now())
			quiet.keys = 0
		case now := <-ticker.C:
			if r.config.Caches && quiet.lasts(r.config.Files.DueKeys(), now) {
				r.current.Load().wantEnd()
			}
			hasSlots := r.config.Slots.Served() > 0
			if hadSlots && !hasSlots {
				r.restart(ctx, "it has lost all its slots")
			}
			hadSlots = hasSlots
		}
	}
}

// awaitBatch returns when no more slots arrive and their files are in place, but not before earliest. Only requests for keys that have
// changed wait for it.
func (r *Restarter) awaitBatch(ctx context.Context, earliest time.Time) {
	latest := time.Now().Add(batchMax)
	for slots, complete := r.config.Slots.Served(), false; !complete; {
		select {
		case <-time.After(slotsInterval):
		case <-r.config.Stopping:
			return
		}
		before, now := slots, time.Now()
		slots = r.config.Slots.Served()
		complete = !now.Before(earliest) && (slots <= before || !now.Before(latest))
	}
	ctx, cancel := context.WithTimeout(ctx, placedMax)
	defer cancel()
	_ = r.config.Files.AwaitPlaced(ctx)
}

// restart replaces the process. All requests wait for it.
func (r *Restarter) restart(ctx context.Context, reason string) {
	switch {
	case r.isStopping(ctx):
		return
	case r.config.Service == nil:
		r.config.Logger.Warn("cannot restart the service, because the sidecar has not started it",
			"reason", reason+"; if it keeps data of its databases in memory, that is outdated when slots return",
			"remedy", "restart it now, let the sidecar start it (-- COMMAND), or have it drop the data of a key when Stead-State changes")
		return
	}
	old := r.current.Load()
	if !r.endInLull(ctx, old) {
		return
	}
	r.config.Logger.Info("restarting the service", "reason", reason)
	select {
	case <-old.drained:
	case <-time.After(max(drainMax, r.config.Grace+slotsInterval)):
	case <-ctx.Done():
		return
	}
	close(old.stopped)
	r.config.Service.Stop(ctx)
	if ctx.Err() != nil {
		return
	}
	r.config.Service.Start(ctx)
	r.total.Add(1)
	r.current.Store(newProcess())
	close(old.replaced)
}

// pace keeps restarts apart, so that a long rebalance causes few.
type pace struct {
	last  time.Time
	pause time.Duration
}

// earliest returns when the next restart may begin.
func (p *pace) earliest() time.Time { return p.last.Add(p.pause) }

func (p *pace) record(now time.Time) {
	if now.Sub(p.last) >= pauseReset {
		p.pause = 0
	}
	p.last, p.pause = now, min(max(2*p.pause, pauseMin), pauseMax)
}

// quiet finds out when the number of outdated keys has stopped growing.
type quiet struct {
	keys  uint64
	since time.Time
}

// lasts reports whether there are such keys, and it has been called with this number for quietTime.
func (q *quiet) lasts(keys uint64, now time.Time) bool {
	if keys != q.keys {
		q.keys, q.since = keys, now
	}
	return keys > 0 && now.Sub(q.since) >= quietTime
}
