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

// restIfSettled lets a locked slot rest, unless a job of each second needs it.
func (s *slot) restIfSettled() {
	s.engine.slots.following.remove(s.number)
	if s.needsVisits() {
		return
	}
	s.mu.isResting = true
	s.engine.slots.active.remove(s.number)
	if s.follower.answered && s.follower.logsAgree {
		s.engine.slots.following.add(s.number)
	}
}

// needsVisits reports whether maintain, Moves, Differing or limitHold has anything to do for the slot.
func (s *slot) needsVisits() bool {
	isMoving := s.primary != nil && !s.isAsWanted()
	isReceiving := s.follower.incoming != nil || s.follower.preparing
	return isMoving || isReceiving || s.staysInUse || s.borrowed > 0 || s.check.differs || s.isHeld()
}
