package replication

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// loader creates the slots of which a store has anything when it starts, and finds out which of them are damaged; see damage.go.
type loader struct {
	options Config
	states  *serviceStates
	newSlot func(api.Slot, slotlog.LoadedSlot) *slot
	damage  error // the first that it has found
}

// slotCount returns how many slots the ring has.
func (l *loader) slotCount() int { return 1 << l.options.Bits }

// load calls add with each slot of which the store has anything, and finds out which of their records the service's state includes.
func (l *loader) load(add func(*slot)) error {
	found, err := l.options.Log.Load()
	if err != nil {
		return err
	}
	for number := range found {
		if int(number) >= l.slotCount() {
			return fmt.Errorf("the log has slot %d, the ring has %d slots", number, l.slotCount())
		}
	}
	for i := range l.slotCount() {
		number := api.Slot(i)
		loaded, isInLog := found[number]
		if !isInLog && !l.hasStateWithoutLog(number) {
			continue
		}
		loaded.IsDamaged = loaded.IsDamaged || !isInLog
		s, err := l.loadSlot(number, loaded)
		if err != nil {
			return fmt.Errorf("cannot load slot %d: %w", number, err)
		}
		add(s)
	}
	return nil
}

// getsSlotsBack reports whether there is a way for a damaged slot to become whole.
func (l *loader) getsSlotsBack() bool {
	return l.options.ComparesLogs && !l.options.WithoutLog && !l.options.Volatile
}

func (l *loader) hasStateWithoutLog(number api.Slot) bool {
	durable, isDurable := l.options.Service.(Durable)
	if !isDurable || !l.getsSlotsBack() {
		return false
	}
	applied, err := durable.Applied(number)
	return err == nil && applied > 0
}

// lacksAllState reports whether a service on disk has nothing. Its state may only be in another place, and a slot that counts as damaged
// gives up the records that belong to it.
func (l *loader) lacksAllState() bool {
	durable, isDurable := l.options.Service.(Durable)
	for number := 0; isDurable && number < l.slotCount(); number++ {
		if applied, err := durable.Applied(api.Slot(number)); applied > 0 || err != nil {
			return false
		}
	}
	return isDurable
}

func (l *loader) loadSlot(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	s, err := l.loadWhole(number, found)
	if err == nil || errors.Is(err, ErrBroken) {
		return s, err
	}
	if damage := slotlog.SetStateAside(l.options.Log, number); damage != nil {
		l.damage, err = cmp.Or(l.damage, damage), damage
		if _, isDurable := l.options.Service.(Durable); !isDurable {
			s, err = l.loadWhole(number, found) // the log may still have all records
		}
	}
	switch {
	case !slotlog.IsDamaged(err):
		return s, err
	case !l.getsSlotsBack():
		return nil, fmt.Errorf("%w; %w", err, scrub.ErrBeyondRepair)
	case !found.IsDamaged && len(found.Config.ISR) == 1 && l.lacksAllState():
		return nil, fmt.Errorf("%w; %w: the service has no state at all, and no other replica is in sync. Is its disk mounted?", err, scrub.ErrBeyondRepair)
	case !found.IsDamaged || found.First == 0: // otherwise an earlier process or the log's repair has found it
		l.damage = cmp.Or(l.damage, fmt.Errorf("slot %d: %w", number, err))
	}
	return l.loadDamaged(number, found)
}

func (l *loader) loadWhole(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	if found.IsDamaged {
		return nil, errNoLog
	}
	if err := l.checkPartial(number, found); err != nil {
		return nil, err
	}
	s := l.newSlot(number, found)
	err := s.applier.load(found)
	if err == nil && found.HasState && l.options.ReadsStates {
		err = l.options.Service.Snapshot(number, io.Discard)
	}
	return s, err
}

// checkPartial returns an error if the service has only a part of a slot. If the log still has all records, they are applied again instead.
func (l *loader) checkPartial(number api.Slot, found slotlog.LoadedSlot) error {
	service, mayBePartial := l.options.Service.(partialService)
	if !mayBePartial || !found.HasState {
		return nil
	}
	isPartial, err := service.IsPartial(number)
	switch {
	case err != nil || !isPartial:
		return err
	case found.Base == 0 && found.First == 1:
		return l.options.Service.Drop(number)
	}
	return cmp.Or(l.applyAcknowledged(number, found), errPartial)
}

// applyAcknowledged applies the records that a slot's state lacks, before the damaged slot gives up its log.
func (l *loader) applyAcknowledged(number api.Slot, found slotlog.LoadedSlot) error {
	s := l.newSlot(number, found)
	if err := s.applier.load(found); err != nil {
		return err
	}
	last := min(found.Commit, found.Last)
	if len(found.Config.ISR) == 1 && found.Config.InSync(l.options.Self) { // all of its records are committed
		last = found.Last
	}
	for a := s.applier; a.applied < last; a.applied++ {
		entries, err := l.options.Log.Read(number, a.applied+1, 1)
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
func (l *loader) loadDamaged(number api.Slot, found slotlog.LoadedSlot) (*slot, error) {
	service, restoring, err := l.states.load(number)
	if errors.Is(err, ErrBroken) || err != nil && !slotlog.IsDamaged(err) {
		return nil, err
	}
	alarms, alarmsLost := l.states.alarms.Position(number)
	at, meta := max(service, alarms.Applied), found.Meta
	meta.Had = max(meta.Had, meta.Commit, meta.Base, at)
	meta.IsDamaged, meta.HasState, meta.Base, meta.Digest, meta.Commit = true, true, at, 0, at
	written := make(chan error, 1)
	l.options.Log.Reset(number, meta, func(err error) { written <- err })
	if err = <-written; err == nil && alarmsLost != nil {
		err = l.states.alarms.Drop(number)
	}
	if err == nil && restoring > 0 {
		err = l.options.Log.DropState(number)
	}
	if partial, ok := l.options.Service.(partialService); ok && err == nil {
		err = partial.NoteDamage(number)
	}
	if err != nil { // without the mark in the log, the next position of the alarms would say that the service lacks no record
		return nil, err
	}
	s := l.newSlot(number, slotlog.LoadedSlot{Meta: meta, First: at + 1, Last: at})
	s.applier.applied, s.applier.alarms, s.log.commit = at, AlarmsPosition{Service: service}, at
	return s, s.applier.advanceAlarms()
}
