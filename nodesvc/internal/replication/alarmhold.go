package replication

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// alarmAwaitedMax is until how long after its beginning a handover waits for an alarm: a little longer than a service may take.
	alarmAwaitedMax = 65 * time.Second
	// leavingAlarmAwaitedMax is the same on a node that stops.
	leavingAlarmAwaitedMax = 5 * time.Second
	// alarmsStopTime is for how long no alarm begins after a handover has had to wait for one. The slot is reconciled many times in between.
	alarmsStopTime = 10 * reconcileInterval
)

// alarmHolds are the alarms of a slot that are being sent. A service may take much longer for an alarm than requests can wait for a
// handover. So a handover begins only when they have ended; until then, requests are served, and no other alarm begins. The next primary
// then continues where this one has stopped.
type alarmHolds struct {
	began        []time.Time // of each, the oldest first
	stoppedUntil time.Time   // no alarm begins before
}

// HoldForAlarm is Hold for an alarm that is sent. It does not wait: it returns false at once unless MaySendAlarms is true.
func (e *Engine) HoldForAlarm(ctx context.Context, number api.Slot, during func(context.Context)) bool {
	s := e.slots.get(number)
	s.mu.Lock()
	if !s.maySendAlarms() {
		s.mu.Unlock()
		return false
	}
	op, began := &slotOp{slot: s, primary: s.primary}, time.Now()
	op.primary.opsInProgress++
	op.primary.alarms.began = append(op.primary.alarms.began, began)
	s.mu.Unlock()
	defer op.end()
	defer op.endAlarm(began)
	during(context.WithValue(ctx, heldKey{}, op))
	return true
}

// endAlarm forgets an alarm that has ended. The slot must not be locked.
func (o *slotOp) endAlarm(began time.Time) {
	p := o.primary
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	i := slices.Index(p.alarms.began, began)
	p.alarms.began = slices.Delete(p.alarms.began, i, i+1)
}

// MaySendAlarms reports whether this store serves a slot, is not about to hand it over, and could record the outcome of an alarm.
func (e *Engine) MaySendAlarms(number api.Slot) bool {
	s := e.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.maySendAlarms()
}

func (s *slot) maySendAlarms() bool {
	p := s.primary
	return p != nil && p.state() == primaryServing && p.isWritable() && !s.engine.leaving.Load() && !s.hasStoppedAlarms(time.Now())
}

// hasStoppedAlarms reports whether the slot begins no alarms because it is about to be handed over.
func (s *slot) hasStoppedAlarms(now time.Time) bool {
	return s.primary != nil && (now.Before(s.primary.alarms.stoppedUntil) || now.Before(s.primary.delays.nearUntil))
}

func (p *primary) isWritable() bool {
	return (&slotOp{slot: p.slot, primary: p}).checkWritable() == nil
}

// awaitsAlarms reports whether a handover must wait for alarms that are being sent, and keeps others from beginning.
func (p *primary) awaitsAlarms(now time.Time) bool {
	began, limit := p.alarms.began, alarmAwaitedMax
	if p.engine.leaving.Load() {
		limit = leavingAlarmAwaitedMax
	}
	if len(began) == 0 || now.Sub(began[len(began)-1]) >= limit || !p.isWritable() {
		return false
	}
	p.alarms.stoppedUntil = now.Add(alarmsStopTime)
	return true
}
