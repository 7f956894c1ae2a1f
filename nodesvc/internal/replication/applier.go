package replication

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// applyBatchMax is how many records are applied before the worker turns to the next slot.
const applyBatchMax = 256

// applier applies the committed records of a slot to the service's state, in order.
type applier struct {
	slot   *slot
	states *serviceStates

	mu      sync.Mutex      // held while the state is changed, or read as a whole; taken before the slot's lock
	tip     uint64          // digest of the log at applied
	alarms  AlarmsPosition  // that of the next record of alarms, except for Applied
	stored  seq             // applied, when the position of the alarms was stored last
	partial *partialRestore // a state that arrives in records, see restore.go; nil: none

	// These change with both locks held, so either is enough to read them.
	applied      seq // last record applied
	ahead        seq // the service had its records up to this one when the log was loaded, although applied was lower; 0: it was not
	alarmsAhead  seq // the same for the alarms
	partialStart seq // first record of partial; 0: none
}

// load finds out which records of a log that was loaded the service's state includes. A state that was being deleted or
// replaced is deleted.
func (a *applier) load(found slotlog.LoadedSlot) error {
	s := a.slot
	if !found.HasState {
		return s.engine.states.drop(s.number)
	}
	service, restoring, err := s.engine.states.load(s.number)
	if err != nil {
		return err
	}
	alarms, err := s.engine.states.alarms.Position(s.number)
	if err != nil {
		return err
	}
	at, oldest := includedUpTo(service, alarms), found.First
	if found.First == found.Base+1 {
		oldest = found.Base
	}
	switch {
	case restoring < found.First || at < restoring && at >= oldest: // no restore had begun before the last record
	case at >= restoring: // clients have written between the pieces: those must be applied again, and not what the service has
		at = restoring - 1
	default: // the process ended while the service replaced its state, and had none
		at, service, err = restoring-1, 0, s.engine.states.service.Drop(s.number)
		if alarms != (AlarmsPosition{}) {
			at = min(at, alarms.Applied)
		}
	}
	if err != nil {
		return err
	}
	a.alarms, a.alarms.Service = alarms, min(service, at)
	a.ahead, a.alarmsAhead = above(service, at), above(alarms.Applied, at)
	if at < oldest || at > found.Last {
		return fmt.Errorf("%w: the state is after record %d, the log has %d to %d", errNoState, at, found.First, found.Last)
	}
	if a.reached() > found.Last {
		return fmt.Errorf("%w: a part of the state is after record %d, the log ends with %d", errNoState, a.reached(), found.Last)
	}
	a.applied, s.log.commit = at, at
	switch at {
	case found.Last:
		a.tip = found.Tip
	case found.Base:
		a.tip = found.Digest
	default:
		a.tip = s.log.readDigest(at)
	}
	return nil
}

// above returns n if it is greater than at, or else 0.
func above(n, at seq) seq {
	if n > at {
		return n
	}
	return 0
}

// applyNext applies records that are committed and on disk, at most applyBatchMax. It only fails if the engine must.
func (a *applier) applyNext() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	entries, err := a.next()
	if err != nil {
		return fmt.Errorf("cannot apply slot %d: %w", a.slot.number, err)
	}
	defer a.captureIfDue()
	for _, entry := range entries {
		a.captureIfDue()
		result, err := a.applyOne(entry)
		if err != nil && (errors.Is(err, ErrBroken) || slotlog.IsDamaged(err)) { // the other replicas have another result
			return fmt.Errorf("cannot apply record %d of slot %d: %w", entry.Seq, a.slot.number, err)
		}
		a.tip = entry.Digest
		a.finish(entry.Seq, result, err)
	}
	a.slot.keepFresh(entries)
	if a.applied-a.stored < alarmsAdvanceMin {
		return nil
	}
	return a.advanceAlarms()
}

func (a *applier) applyAlarms(entry slotlog.Entry) (any, error) {
	if entry.Seq <= a.alarmsAhead {
		return nil, nil
	}
	a.stored, a.alarms.Applied = entry.Seq, entry.Seq
	return a.states.alarms.Apply(a.slot.number, a.alarms, entry.Record)
}

// advanceAlarms stores with the alarms that they include all records that are applied.
func (a *applier) advanceAlarms() error {
	if a.applied < a.alarmsAhead {
		return nil
	}
	a.stored, a.alarms.Applied = a.applied, a.applied
	return a.states.alarms.Advance(a.slot.number, a.alarms)
}

// next returns the records to apply next: from memory if they are there, otherwise from disk.
func (a *applier) next() ([]slotlog.Entry, error) {
	s := a.slot
	s.mu.Lock()
	from, upTo := a.applied+1, min(s.log.applyLimit(), a.applied+applyBatchMax)
	if from > upTo {
		s.mu.Unlock()
		return nil, nil
	}
	if _, ok := s.log.entryAt(from); ok {
		first := s.log.tail[0].Seq
		entries := append([]slotlog.Entry(nil), s.log.tail[from-first:upTo-first+1]...)
		s.mu.Unlock()
		return entries, nil
	}
	s.mu.Unlock()
	entries, err := s.log.store.Read(s.number, from, framePayloadMax)
	for i, entry := range entries {
		if entry.Seq > upTo {
			return entries[:i], err
		}
	}
	return entries, err
}

func (a *applier) applyOne(entry slotlog.Entry) (any, error) {
	inner, err := unwrap(entry)
	if err != nil {
		return nil, err
	}
	switch entry.Kind, entry.Record = inner.kind, inner.record; {
	case entry.Kind == recordRestore:
		return nil, a.applyPiece(entry)
	case entry.Kind == recordAlarms:
		return a.applyAlarms(entry)
	}
	a.alarms.Service = entry.Seq
	if entry.Seq <= a.ahead {
		return nil, nil
	}
	return a.states.apply(a.slot.number, entry)
}

// finish records that a record is applied, and returns the result to the update that waits for it, if any.
func (a *applier) finish(at seq, result any, err error) {
	s := a.slot
	s.mu.Lock()
	a.applied = at
	var done *pendingUpdate
	if s.primary != nil {
		done = s.primary.takeWaiting(at)
	}
	if done != nil && done.tooFew != nil {
		s.engine.count.unknown.Add(1)
		result, err = nil, done.tooFew
	}
	s.mu.Unlock()
	if done != nil {
		done.resolve(result, err)
	}
}

// covered is the last record that the service's state includes. What arrived of a state to be restored is not in it.
func (a *applier) covered() seq {
	a.slot.mu.Lock()
	defer a.slot.mu.Unlock()
	if a.partialStart > 0 {
		return a.partialStart - 1
	}
	return a.applied
}

// reached returns the last record that the slot's state includes, which may be one that is still to be applied again.
func (a *applier) reached() seq { return max(a.applied, a.ahead, a.alarmsAhead) }

// reachedByService returns the last record that the service has stored.
func (a *applier) reachedByService(durable Durable) (seq, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return durable.Applied(a.slot.number)
}

// coverOnDisk returns the last record that the state on disk includes, once the alarms are synced. The service has its records up to service
// on disk: it does not know of those that have changed nothing, such as alarms and pieces of a restore that was broken off.
func (a *applier) coverOnDisk(service seq) (seq, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.advanceAlarms(); err != nil {
		return 0, err
	}
	alarms, err := a.states.alarms.Position(a.slot.number)
	if err != nil {
		return 0, err
	}
	at := min(includedUpTo(service, alarms), a.covered())
	if at <= a.alarms.Trimmed {
		return at, nil
	}
	a.alarms.Trimmed, a.alarms.TrimmedService = at, service
	return at, a.advanceAlarms()
}

// save saves the state for the next start, and returns the last record that it includes. It returns 0 if it saved nothing
// because a restore is in progress.
func (a *applier) save() (seq, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := a.covered()
	if a.partial != nil && !a.slot.engine.options.Volatile {
		return 0, nil // the records between the pieces of the restore would be applied to this state twice
	}
	return at, errors.Join(a.states.save(a.slot.number, at, a.tip), a.advanceAlarms())
}

// replace makes a copy the service's state: the one after record at, with which the log begins from then on. In the
// meantime the log says that this store has no state, so a crash leaves nothing that could be mistaken for one.
func (a *applier) replace(at seq, digest uint64, history []ownership.EpochStart, state func() (io.ReadCloser, error)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.reset(false, 0, 0, nil); err != nil {
		return err
	}
	r, err := state()
	if err != nil {
		return err
	}
	defer r.Close()
	if err := a.states.replace(a.slot.number, at, digest, r, state); err != nil {
		return errors.Join(err, a.drop())
	}
	return a.reset(true, at, digest, history)
}

// drop deletes the service's state. If that fails, part of a state may be left, and the engine must fail.
func (a *applier) drop() error {
	if err := a.states.drop(a.slot.number); err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	return nil
}

// reset removes all records from the log. hasState says whether the service has state of the slot from now on; if so it is the
// state after record at. reset waits for the disk. a.mu is held.
func (a *applier) reset(hasState bool, at seq, digest uint64, history []ownership.EpochStart) error {
	if err := a.discardPartial(at); err != nil {
		return err
	}
	s, done := a.slot, make(chan error, 1)
	s.mu.Lock()
	a.applied, a.ahead, a.alarmsAhead, a.tip = at, 0, 0, digest // in one step with the log
	a.alarms, a.stored = AlarmsPosition{Service: at}, at
	s.forgetStanding()
	s.forgetUploads()
	s.log.reset(hasState, at, digest, history, func(err error) { done <- err })
	s.mu.Unlock()
	if err := <-done; err != nil {
		return fmt.Errorf("cannot reset the log of slot %d: %w", s.number, err)
	}
	return nil
}
