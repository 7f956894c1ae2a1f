package replication

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/scrub"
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

// load creates the slots of which the store has anything, and finds out which of their records the service's state includes.
func (e *Engine) load() error {
	found, err := e.options.Log.Load()
	if err != nil {
		return err
	}
	for number := range found {
		if int(number) >= len(e.slots) {
			return fmt.Errorf("the log has slot %d, the ring has %d slots", number, len(e.slots))
		}
	}
	for i := range e.slots {
		number := api.Slot(i)
		loaded, isInLog := found[number]
		if !isInLog && !e.hasStateWithoutLog(number) {
			continue
		}
		loaded.IsDamaged = loaded.IsDamaged || !isInLog
		s, err := e.loadSlot(number, loaded)
		if err != nil {
			return fmt.Errorf("cannot load slot %d: %w", number, err)
		}
		e.slots[number].Store(s)
		e.trimmer.add(s)
	}
	return nil
}

// getsSlotsBack reports whether there is a way for a damaged slot to become whole.
func (e *Engine) getsSlotsBack() bool {
	return e.options.ComparesLogs && !e.options.WithoutLog && !e.options.Volatile
}

func (e *Engine) hasStateWithoutLog(number api.Slot) bool {
	durable, isDurable := e.options.Service.(Durable)
	if !isDurable || !e.getsSlotsBack() {
		return false
	}
	applied, err := durable.Applied(number)
	return err == nil && applied > 0
}

// lacksAllState reports whether a service on disk has nothing. Its state may only be in another place, and a slot that counts as damaged
// gives up the records that belong to it.
func (e *Engine) lacksAllState() bool {
	durable, isDurable := e.options.Service.(Durable)
	for number := 0; isDurable && number < len(e.slots); number++ {
		if applied, err := durable.Applied(api.Slot(number)); applied > 0 || err != nil {
			return false
		}
	}
	return isDurable
}

func (e *Engine) loadSlot(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	s, err := e.loadWhole(number, found)
	if err == nil || errors.Is(err, ErrBroken) {
		return s, err
	}
	if damage := slotlog.SetStateAside(e.options.Log, number); damage != nil {
		e.damage, err = cmp.Or(e.damage, damage), damage
		if _, isDurable := e.options.Service.(Durable); !isDurable {
			s, err = e.loadWhole(number, found) // the log may still have all records
		}
	}
	switch {
	case !slotlog.IsDamaged(err):
		return s, err
	case !e.getsSlotsBack():
		return nil, fmt.Errorf("%w; %w", err, scrub.ErrBeyondRepair)
	case !found.IsDamaged && len(found.Config.ISR) == 1 && e.lacksAllState():
		return nil, fmt.Errorf("%w; %w: the service has no state at all, and no other replica is in sync. Is its disk mounted?", err, scrub.ErrBeyondRepair)
	case !found.IsDamaged || found.First == 0: // otherwise an earlier process or the log's repair has found it
		e.damage = cmp.Or(e.damage, fmt.Errorf("slot %d: %w", number, err))
	}
	return e.loadDamaged(number, found)
}

func (e *Engine) loadWhole(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	if found.IsDamaged {
		return nil, errNoLog
	}
	if err := e.checkPartial(number, found); err != nil {
		return nil, err
	}
	s := newSlot(e, number, found)
	err := s.applier.load(found)
	if err == nil && found.HasState && e.options.ReadsStates {
		err = e.options.Service.Snapshot(number, io.Discard)
	}
	return s, err
}

// checkPartial returns an error if the service has only a part of a slot. If the log still has all records, they are applied again instead.
func (e *Engine) checkPartial(number api.Slot, found slotlog.LoadedSlot) error {
	service, mayBePartial := e.options.Service.(partialService)
	if !mayBePartial || !found.HasState {
		return nil
	}
	isPartial, err := service.IsPartial(number)
	switch {
	case err != nil || !isPartial:
		return err
	case found.Base == 0 && found.First == 1:
		return e.options.Service.Drop(number)
	}
	return cmp.Or(e.applyAcknowledged(number, found), errPartial)
}

// applyAcknowledged applies the records that a slot's state lacks, before the damaged slot gives up its log.
func (e *Engine) applyAcknowledged(number api.Slot, found slotlog.LoadedSlot) error {
	s := newSlot(e, number, found)
	if err := s.applier.load(found); err != nil {
		return err
	}
	last := min(found.Commit, found.Last)
	if len(found.Config.ISR) == 1 && found.Config.InSync(e.options.Self) { // all of its records are committed
		last = found.Last
	}
	for a := s.applier; a.applied < last; a.applied++ {
		entries, err := e.options.Log.Read(number, a.applied+1, 1)
		if err != nil || len(entries) == 0 {
			return err
		}
		if _, err := a.applyOne(entries[0]); errors.Is(err, ErrBroken) { // other errors are the record's result
			return err
		}
	}
	return nil
}

// loadDamaged durably marks a slot as damaged, and lets its log begin after what is left of its state.
func (e *Engine) loadDamaged(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	service, restoring, err := e.states.load(number)
	if errors.Is(err, ErrBroken) || err != nil && !slotlog.IsDamaged(err) {
		return nil, err
	}
	alarms, alarmsLost := e.states.alarms.Position(number)
	at, meta := max(service, alarms.Applied), found.Meta
	meta.Had = max(meta.Had, meta.Commit, meta.Base, at)
	meta.IsDamaged, meta.HasState, meta.Base, meta.Digest, meta.Commit = true, true, at, 0, at
	written := make(chan error, 1)
	e.options.Log.Reset(number, meta, func(err error) { written <- err })
	if err = <-written; err == nil && alarmsLost != nil {
		err = e.states.alarms.Drop(number)
	}
	if err == nil && restoring > 0 {
		err = e.options.Log.DropState(number)
	}
	if partial, ok := e.options.Service.(partialService); ok && err == nil {
		err = partial.NoteDamage(number)
	}
	if err != nil { // without the mark in the log, the next position of the alarms would say that the service lacks no record
		return nil, err
	}
	s := newSlot(e, number, slotlog.LoadedSlot{Meta: meta, First: at + 1, Last: at})
	s.applier.applied, s.applier.alarms, s.log.commit = at, AlarmsPosition{Service: service}, at
	return s, s.applier.advanceAlarms()
}

// Damage returns the first damage that Open has found in a slot, or nil. The engine keeps no files.
func (e *Engine) Damage() (kept string, cause error) { return "", e.damage }

// DamagedSlots returns the slots that this store does not have whole, in ascending order.
func (e *Engine) DamagedSlots() (slots []api.Slot) {
	e.lockEachSlot(func(s *slot) {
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
func (s *slot) acceptDamage() {
	s.engine.logger.Warn("a damaged slot continues with what is left of it", "slot", s.number, "has", s.log.last, "had", s.log.meta.Had)
	if service, ok := s.engine.options.Service.(damageAccepter); ok {
		service.AcceptDamage(s.number)
	}
	s.log.meta.IsDamaged, s.log.meta.Had = false, 0
	s.log.meta.History = []ownership.EpochStart{{Epoch: s.config.Epoch, Start: 1}}
	s.becomePrimaryIfDue()
}
