package replication

import (
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// slotTable has the slots of an engine, and knows which of them are active.
type slotTable struct {
	create    func(api.Slot) *slot // returns a slot of which the store has nothing
	active    slotSet              // see slotLock
	following slotSet              // the slots that have begun to rest as followers; see activatePreparing

	creating sync.Mutex // held while a slot is created
	byNumber []atomic.Pointer[slot]
}

func newSlotTable(count int, create func(api.Slot) *slot) slotTable {
	return slotTable{create: create, active: newSlotSet(count), following: newSlotSet(count), byNumber: make([]atomic.Pointer[slot], count)}
}

// count returns how many slots the ring has.
func (t *slotTable) count() int { return len(t.byNumber) }

// add adds a slot that was loaded.
func (t *slotTable) add(s *slot) { t.byNumber[s.number].Store(s) }

// get returns a slot, which it creates if need be.
func (t *slotTable) get(number api.Slot) *slot {
	if s := t.byNumber[number].Load(); s != nil {
		return s
	}
	t.creating.Lock()
	defer t.creating.Unlock()
	if s := t.byNumber[number].Load(); s != nil {
		return s
	}
	s := t.create(number)
	t.byNumber[number].Store(s)
	return s
}

// each calls f with every slot that exists.
func (t *slotTable) each(f func(*slot)) {
	for i := range t.byNumber {
		if s := t.byNumber[i].Load(); s != nil {
			f(s)
		}
	}
}

// lockEach calls f with every slot that exists while that is locked.
func (t *slotTable) lockEach(f func(*slot)) {
	t.each(func(s *slot) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f(s)
	})
}

// readEach is lockEach for an f that changes nothing.
func (t *slotTable) readEach(f func(*slot)) {
	t.each(func(s *slot) {
		s.mu.lockToRead()
		defer s.mu.Unlock()
		f(s)
	})
}

// readActive calls f with every active slot while that is locked. f must not change the slot.
func (t *slotTable) readActive(f func(*slot)) {
	t.eachActive(func(s *slot) {
		s.mu.lockToRead()
		defer s.mu.Unlock()
		f(s)
	})
}

func (t *slotTable) eachActive(f func(*slot)) {
	t.active.each(func(number api.Slot) { f(t.get(number)) })
}

// activateAll makes all slots active, because something outside of them has changed what they need.
func (t *slotTable) activateAll() { t.lockEach(func(*slot) {}) }

// activatePreparing makes the resting followers active whose service has begun to prepare. A service does not announce that.
func (t *slotTable) activatePreparing(isPreparing func(api.Slot) bool) {
	t.following.each(func(number api.Slot) {
		if isPreparing(number) {
			t.active.add(number)
		}
	})
}
