package replication

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// HandoverDelayMax is how long a handover waits for delays after their notice.
const HandoverDelayMax = time.Minute

// HandoverDelay keeps the handover of a slot from beginning, for something that needs more time to end than requests can wait. While a
// handover waits for delays, requests are served, and no other delay and no alarm begins.
type HandoverDelay struct {
	primary *primary
	notice  <-chan struct{}
	ended   bool // the slot's lock guards it
}

// handoverDelays are the delays of a slot.
type handoverDelays struct {
	count     int
	notice    chan struct{} // for the next handover; nil: no delay has begun since the last one
	noticedAt time.Time
	nearUntil time.Time // until then, the slot is about to be handed over
}

// DelayHandover waits until this store serves a slot and is not about to hand it over, and begins a delay.
func (e *Engine) DelayHandover(ctx context.Context, number api.Slot) (*HandoverDelay, error) {
	s := e.slots.get(number)
	for {
		s.mu.Lock()
		status := s.status()
		var later <-chan time.Time
		switch status.State {
		case NotServedHere:
			defer s.mu.Unlock()
			return nil, s.notOwner()
		case Serving:
			near := time.Until(s.primary.delays.nearUntil)
			if near <= 0 {
				defer s.mu.Unlock()
				return &HandoverDelay{primary: s.primary, notice: s.primary.delays.begin()}, nil
			}
			later = time.After(near)
		}
		s.mu.Unlock()
		select {
		case <-status.Changed:
		case <-later:
		case <-ctx.Done():
			return nil, api.NewProblem(api.CodeSlotMoving, "the slot is changing hands")
		case <-e.closing:
			return nil, api.NewProblem(api.CodeDraining, "the node is leaving")
		}
	}
}

func (d *handoverDelays) begin() (notice <-chan struct{}) {
	if d.notice == nil {
		d.notice = make(chan struct{})
	}
	d.count++
	return d.notice
}

// Notice returns a channel that is closed when a handover waits for the delay. It stays open if the slot is lost without a handover.
func (d *HandoverDelay) Notice() <-chan struct{} { return d.notice }

// Extend returns another delay with the same notice. Unlike DelayHandover, it does not wait. d must not have ended.
func (d *HandoverDelay) Extend() *HandoverDelay {
	p := d.primary
	p.slot.mu.Lock()
	defer p.slot.mu.Unlock()
	p.delays.count++
	return &HandoverDelay{primary: p, notice: d.notice}
}

// End ends the delay. Calls after the first do nothing.
func (d *HandoverDelay) End() {
	p := d.primary
	p.slot.mu.Lock()
	defer p.slot.mu.Unlock()
	if !d.ended {
		d.ended = true
		p.delays.count--
	}
}

// areAwaited gives notice of a handover, and reports whether it must wait for delays.
func (d *handoverDelays) areAwaited(now time.Time, limit *delayLimit) bool {
	if d.notice != nil && d.count > 0 {
		close(d.notice)
		d.notice, d.noticedAt = nil, now
	}
	if d.count > 0 || now.Before(d.nearUntil) {
		d.nearUntil = now.Add(alarmsStopTime)
	}
	if limit.hasPassed(now) {
		return false
	}
	return d.count > 0 && now.Sub(d.noticedAt) < HandoverDelayMax
}

// stayNear keeps delays from beginning between a handover that has ended and the next attempt, if they were kept out before it.
func (d *handoverDelays) stayNear(h *handover, now time.Time) {
	if h.began.Before(d.nearUntil) {
		d.nearUntil = now.Add(alarmsStopTime)
	}
}

// delayLimit is the time from which the handovers of a node that stops wait for no HandoverDelay.
type delayLimit struct {
	end atomic.Pointer[time.Time] // nil: there is no such time
}

func (l *delayLimit) hasPassed(now time.Time) bool {
	last := l.end.Load()
	return last != nil && now.After(*last)
}

// set leaves a third of the time of a node that stops to the handovers themselves.
func (l *delayLimit) set(ctx context.Context) {
	if deadline, bounded := ctx.Deadline(); bounded {
		last := deadline.Add(-time.Until(deadline) / 3)
		l.end.Store(&last)
	}
}
