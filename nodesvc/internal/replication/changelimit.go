package replication

import (
	"sync"
	"time"
)

const (
	changesMax   = 128                  // slots that change at a time, of each kind of change
	wakeInterval = 5 * time.Millisecond // how often slots that wait are given a place at most

	// lightWeight is what a handover or removal counts for, compared with adding a replica, which leads to both of them. Each is only
	// one new configuration.
	lightWeight = 1. / 3
)

// A node that stops may change so many slots at a time, whatever requests do: more if there are many slots, so that it ends in
// time, but not more than necessary, because the requests of these slots wait.
const (
	leavingChangesMin   = 32
	leavingChangesShare = 256 // of all slots
)

// changeLimits limit how many slots change at a time, for each kind of change.
type changeLimits struct {
	pace *changePace
	// joins are slots to which a replica is added, repairs those of them that have too few.
	joins, repairs, handovers, removals *changeLimiter
}

func newChangeLimits(e *Engine) changeLimits {
	pace := newChangePace()
	limits := changeLimits{
		pace:      pace,
		joins:     newChangeLimiter(e, pace),
		repairs:   newChangeLimiter(e, pace),
		handovers: newChangeLimiter(e, pace),
		removals:  newChangeLimiter(e, pace),
	}
	limits.handovers.weight, limits.removals.weight = lightWeight, lightWeight
	limits.handovers.waitsForQuiet = true
	if e.options.WithoutLog { // requests wait during the copy, so no slot should wait for its turn to be copied
		limits.handovers.waitsForQuiet = false
		limits.handovers.max, limits.handovers.leavingMax = e.options.CopySlots, e.options.CopySlots
	}
	return limits
}

// wake reconciles some of the slots that wait: those that were busy may be quiet now.
func (l changeLimits) wake() {
	for _, limiter := range []*changeLimiter{l.joins, l.repairs, l.handovers, l.removals} {
		limiter.wakeSome()
	}
}

// changeLimiter limits how many slots change at a time, and how soon after each other they begin to. Each change costs the control
// plane a write and every replica a sync, and requests of the slot wait for some of that.
type changeLimiter struct {
	engine *Engine
	pace   *changePace
	// max is how many slots change at a time, leavingMax the same on a node that stops.
	max, leavingMax int
	weight          float64 // of a change: the smaller, the sooner the next one may begin
	// waitsForQuiet: requests wait for this kind of change, so busy slots change singly.
	waitsForQuiet bool

	mu            sync.Mutex
	taken, busy   int            // slots that change, and how many of them are busy
	next          time.Time      // when the next slot may begin to change
	waiting       map[*slot]bool // for a place
	reservedUntil time.Time      // until then, places are only for slots that have stopped their alarms
	waking        bool           // wakeLater was called, and wake will be
}

func newChangeLimiter(engine *Engine, pace *changePace) *changeLimiter {
	return &changeLimiter{
		engine: engine, pace: pace, waiting: make(map[*slot]bool), weight: 1,
		max: changesMax, leavingMax: max(leavingChangesMin, engine.slots.count()/leavingChangesShare),
	}
}

// acquire takes a place for a change of the slot, which is locked. The caller calls release when the change has ended. If
// there is no place, acquire returns nil, and the slot is reconciled again once there may be one. A slot that has stopped its alarms
// comes before others: if it missed its turn, it would have to wait for the next alarm again.
func (l *changeLimiter) acquire(s *slot) (release func()) {
	now := time.Now()
	hurries := l.engine.leaving.Load() || s.primary != nil && now.Before(s.primary.delays.nearUntil) // its clients wait already
	busy := l.waitsForQuiet && !hurries && !s.isQuiet(now, l.engine.handoverTime.load())
	l.mu.Lock()
	defer l.mu.Unlock()
	isFree, isUrgent := l.free(now) > 0, s.hasStoppedAlarms(now)
	yields := !isUrgent && (now.Before(l.reservedUntil) || busy && l.pace.isExceeded())
	if !isFree || yields || busy && l.busy > 0 {
		l.waiting[s] = true
		if s.awaitsPlace = !isUrgent; isUrgent { // it asks again at each tick
			l.reservedUntil = now.Add(2 * reconcileInterval)
		}
		if !isFree {
			l.pace.limited.Store(true)
		}
		l.wakeLater(now)
		return nil
	}
	delete(l.waiting, s)
	l.taken++
	l.next = l.earliest(now).Add(l.interval())
	if busy {
		l.busy++
	}
	l.pace.changed.Store(true)
	return func() { l.release(busy) }
}

func (l *changeLimiter) release(busy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken--
	if busy {
		l.busy--
	}
	l.wake(time.Now())
}

// interval returns how long after a slot the next one may begin to change.
func (l *changeLimiter) interval() time.Duration {
	return time.Duration(l.weight * float64(l.pace.interval()))
}

// earliest returns from when on slots may begin to change. Time that was not used counts for wakeInterval only. l.mu is held.
func (l *changeLimiter) earliest(now time.Time) time.Time {
	if oldest := now.Add(-wakeInterval); l.next.Before(oldest) {
		return oldest
	}
	return l.next
}

// free returns how many more slots may begin to change now. l.mu is held.
func (l *changeLimiter) free(now time.Time) int {
	due := 0
	if next := l.earliest(now); !next.After(now) {
		due = 1 + int(now.Sub(next)/l.interval())
	}
	free := min(l.max-l.taken, due)
	if l.engine.leaving.Load() {
		free = max(free, l.leavingMax-l.taken)
	}
	return free
}

func (l *changeLimiter) wakeSome() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake(time.Now())
}

// wake queues as many of the slots that wait as there are places, to be reconciled. l.mu is held.
func (l *changeLimiter) wake(now time.Time) {
	free := l.free(now)
	for s := range l.waiting {
		if free <= 0 {
			return
		}
		free--
		delete(l.waiting, s)
		l.engine.reconciles.add(s)
	}
}

// wakeLater calls wake once the next slot may begin to change, and so on until no slot waits. l.mu is held.
func (l *changeLimiter) wakeLater(now time.Time) {
	if l.waking || len(l.waiting) == 0 || l.engine.isClosing() {
		return
	}
	l.waking = true
	time.AfterFunc(max(wakeInterval, l.next.Sub(now)), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.waking = false
		now := time.Now()
		l.wake(now)
		l.wakeLater(now)
	})
}

// takeJoinPlace takes a place for a replica that is to be added. It reports whether the slot has one.
func (p *primary) takeJoinPlace() bool {
	s := p.slot
	if p.releaseJoin == nil {
		limiter := s.engine.limits.joins
		if s.isUnderReplicated() {
			limiter = s.engine.limits.repairs // does not wait for slots that only move
		}
		p.releaseJoin = limiter.acquire(s)
	}
	return p.releaseJoin != nil
}

// giveBackJoinPlace gives back the place, if there is one.
func (p *primary) giveBackJoinPlace() {
	if p.releaseJoin != nil {
		p.releaseJoin()
		p.releaseJoin = nil
	}
}
