package keystate

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
)

// hooks has the functions that the users of a store have given it, and calls those that observe changes.
type hooks struct {
	mu              sync.RWMutex
	observers       []func(name Name, numbers []uint32)    // see OnApply
	valueObservers  []func(ValueChange)                    // see OnValue
	deleteObservers []func(api.Slot, []byte)               // see OnDelete
	damageObservers []func(api.Slot)                       // see OnDamage
	acceptObservers []func(api.Slot)                       // see OnAccept
	copyObservers   []func(api.Slot)                       // see OnRestore
	isPrepared      func(api.Slot) bool                    // see PreparedBy; nil: all slots are
	checkName       func(Name) error                       // see NamesCheckedBy; nil: any name will do
	pauseWrites     func(api.Slot, []byte) (resume func()) // see WritesPausedBy; may be nil

	verify func(context.Context, int, int, func(int) error) error // see VerifiedWith; may be nil
}

func (h *hooks) changed(name Name, numbers []uint32) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, observe := range h.observers {
		observe(name, numbers)
	}
}

func (h *hooks) valueChanged(change ValueChange) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, observe := range h.valueObservers {
		observe(change)
	}
}

// noteDeletion calls the functions of OnDelete if a record that was applied without an error is such a one. It returns err.
func (h *hooks) noteDeletion(slot api.Slot, r record, err error) error {
	if err != nil || !(r.kind == filesCommitted && r.deletesDirectory() || r.kind == keyReplaced && r.manifest.isEmpty()) {
		return err
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, observe := range h.deleteObservers {
		observe(slot, r.key)
	}
	return nil
}

func (h *hooks) observe(observers *[]func(api.Slot), added func(api.Slot)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	*observers = append(*observers, added)
}

func (h *hooks) tell(observers *[]func(api.Slot), slot api.Slot) {
	h.mu.RLock()
	all := *observers
	h.mu.RUnlock()
	for _, observer := range all {
		observer(slot)
	}
}
