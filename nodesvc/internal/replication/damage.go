package replication

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// At its start a store proves that it has a slot whole: the log has lost nothing, and fits the state. Every other slot is damaged.
//
// A damaged slot has no records, and keeps what is left of its state. The store acknowledges nothing for it and is not its primary.
// It tells the control plane, which treats it as an older disk, and again whenever it finds itself in the in-sync set. The damage ends
// when the state is replaced by a copy or deleted, or when an operator forces the slot to this store.

var (
	errNoState = fmt.Errorf("%w, or has lost writes: the log does not fit the service's state", sticky.ErrDamaged)
	errNoLog   = fmt.Errorf("%w, or has lost writes: the log lacks records", sticky.ErrDamaged)
	errPartial = fmt.Errorf("%w: the service has lost a part of its state", sticky.ErrDamaged)
)

// partialService is a service whose repair keeps the sound part of a slot, as a slotstore.Store does.
type partialService interface {
	IsPartial(api.Slot) (bool, error)
	NoteDamage(api.Slot) error
}

// damageAccepter is a service that has to know before a damaged slot continues. The slot is locked during the call.
type damageAccepter interface{ AcceptDamage(api.Slot) }

// Damage returns the first damage that Open has found in a slot, or nil. The engine keeps no files.
func (e *Engine) Damage() (kept string, cause error) { return "", e.damage }

// DamagedSlots returns the slots that this store does not have whole, in ascending order.
func (e *Engine) DamagedSlots() (slots []api.Slot) {
	e.slots.lockEach(func(s *slot) {
		if s.log.meta.IsDamaged {
			slots = append(slots, s.number)
		}
	})
	return slots
}

// ignoresDamaged reports whether a damaged slot must not answer Start. A replica in sync gets no copy. And the store may have forgotten
// the epochs that it has adopted, and be joining by records that it has lost: so it waits for an epoch that began after its report.
func (f *follower) ignoresDamaged(next slotConfig) bool {
	isNew := f.damageKnownFrom > 0 && next.Epoch >= f.damageKnownFrom
	return f.log.meta.IsDamaged && (!isNew || next.Epoch < f.slot.config.Epoch || next.InSync(f.engine.options.Self))
}

// owesDamage reports whether the control plane has to learn that the slot is damaged.
func (f *follower) owesDamage() bool {
	return f.log.meta.IsDamaged && (f.slot.config.InSync(f.engine.options.Self) || f.damageKnownFrom == 0)
}

func (f *follower) reportDamage() (again bool) {
	if f.engine.cluster.registeredAt.Load() != unregistered {
		f.proposeLog(ownership.Dispute)
	}
	return true
}

// damagedEnd returns what the log of a damaged slot is known to have had.
func (f *follower) damagedEnd() api.LogEnd {
	end := ownership.EndOf(f.log.meta.History, f.log.meta.Had)
	end.Damaged = true
	return end
}

// acceptDamage continues with what is left of a slot that was forced to this store. The state counts as written in that epoch, because
// no other log is known to lead to it.
func (f *follower) acceptDamage() {
	s := f.slot
	s.engine.logger.Warn("a damaged slot continues with what is left of it", "slot", s.number, "has", s.log.last, "had", s.log.meta.Had)
	if service, ok := s.engine.options.Service.(damageAccepter); ok {
		service.AcceptDamage(s.number)
	}
	s.log.meta.IsDamaged, s.log.meta.Had = false, 0
	s.log.meta.History = []ownership.EpochStart{{Epoch: s.config.Epoch, Start: 1}}
	s.becomePrimaryIfDue()
}
