package replication

import (
	"sync"

	"github.com/stead-io/stead/api"
)

// The jobs of each second visit only the active slots. A slot changes only under its lock, so taking the lock makes it active. It rests
// once maintenanceLoop finds that no such job has anything to do for it.

// slotLock is the lock of a slot.
type slotLock struct {
	active slotSet // of the engine
	number api.Slot

	mutex     sync.Mutex
	isResting bool // the slot is not in active
}

// Lock locks the slot, and makes it active.
func (l *slotLock) Lock() {
	l.mutex.Lock()
	if l.isResting {
		l.isResting = false
		l.active.add(l.number)
	}
}

// lockToRead locks the slot for a caller that changes nothing, and lets it rest.
func (l *slotLock) lockToRead() { l.mutex.Lock() }

// Unlock ends Lock or lockToRead.
func (l *slotLock) Unlock() { l.mutex.Unlock() }

// readActiveSlots calls f with every active slot while that is locked. f must not change the slot.
func (e *Engine) readActiveSlots(f func(*slot)) {
	e.forActiveSlots(func(s *slot) {
		s.mu.lockToRead()
		defer s.mu.Unlock()
		f(s)
	})
}

func (e *Engine) forActiveSlots(f func(*slot)) {
	e.active.each(func(number api.Slot) { f(e.slot(number)) })
}

// activateAll makes all slots active, because something outside of them has changed what they need.
func (e *Engine) activateAll() { e.lockEachSlot(func(*slot) {}) }

// activatePreparing makes the resting followers active whose service has begun to prepare. A service does not announce that.
func (e *Engine) activatePreparing() {
	e.following.each(func(number api.Slot) {
		if e.isPreparing(number) {
			e.active.add(number)
		}
	})
}

// restIfSettled lets a locked slot rest, unless a job of each second needs it.
func (s *slot) restIfSettled() {
	s.engine.following.remove(s.number)
	if s.needsVisits() {
		return
	}
	s.mu.isResting = true
	s.engine.active.remove(s.number)
	if s.follower.answered && s.follower.logsAgree {
		s.engine.following.add(s.number)
	}
}

// needsVisits reports whether maintain, Moves, Differing or limitHold has anything to do for the slot.
func (s *slot) needsVisits() bool {
	isMoving := s.primary != nil && !s.isAsWanted()
	isReceiving := s.follower.incoming != nil || s.follower.preparing
	return isMoving || isReceiving || s.staysInUse || s.borrowed > 0 || s.check.differs || s.isHeld()
}
