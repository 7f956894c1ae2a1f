package replication

import (
	"context"
	"io"
	"time"

	"github.com/stead-io/stead/api"
)

// Alarms keeps the alarms of slots. They are part of a slot's state: their records are in its log, and copies and backups include them.
// But they are stored apart from the service's state, with a position of their own.
//
// As with a Service, calls for one slot do not overlap, except for what a View does. An error that wraps ErrBroken ends the engine.
type Alarms interface {
	// Position returns the position that is stored with the alarms of a slot. It is zero if there has been no record of alarms.
	Position(slot api.Slot) (AlarmsPosition, error)
	// Apply changes the alarms as a record says, and stores the position with them, in one atomic write. The write is synced if it is
	// the slot's first one.
	Apply(slot api.Slot, at AlarmsPosition, record []byte) (any, error)
	// Advance stores a position up to which the alarms have not changed. It does nothing if there has been no record of alarms.
	Advance(slot api.Slot, at AlarmsPosition) error
	// View returns the alarms as they are now. It is nil if there has been no record of alarms.
	View(slot api.Slot) (View, error)
	// Restore replaces the alarms by those that a View has written, after record at. They are on disk when it returns. If it fails,
	// there are none.
	Restore(slot api.Slot, at seq, r io.Reader) error
	// Drop deletes the alarms, so that there has been no record of them.
	Drop(slot api.Slot) error
	// Check returns the error that Restore would return. It reads all of r.
	Check(slot api.Slot, r io.Reader) error
	// IsSlotPaused reports whether an operator has paused all alarms of a slot.
	IsSlotPaused(slot api.Slot) bool
	// PausedState reads the beginning of what a View has written, and returns it with all alarms paused. If r is nil, it returns all of
	// the state of a slot that has no alarms.
	PausedState(r io.Reader) (begin []byte, err error)
	// Size returns about how many bytes a View would write.
	Size(slot api.Slot) uint64
	// Sync returns when all that was stored is on disk.
	Sync() error
	// ServingChanged is called when this store may have begun to serve a slot, or stopped. It must return at once, and not call the
	// engine.
	ServingChanged(slot api.Slot)
}

// AlarmsPosition says which records of a slot's log the stored alarms include.
type AlarmsPosition struct {
	Applied seq // the last one
	// Service is the last record up to Applied that has changed the service's state, or a later one.
	Service seq
	// The log may lack the records before Trimmed. When it was trimmed, the service had TrimmedService on disk, and with it all records up
	// to Trimmed that concern it.
	Trimmed, TrimmedService seq
}

// The alarms and the service's state are two stores, so after a crash one of them may be behind the other. includedUpTo returns the last
// record up to which both are known to include all that concerns them. The records after it are applied again, each to the store that
// lacks it.
func includedUpTo(service seq, alarms AlarmsPosition) seq {
	switch {
	case alarms == AlarmsPosition{}:
		return service
	case alarms.Applied < service, alarms.Service <= service:
		return alarms.Applied
	case alarms.TrimmedService <= service: // the service lacks a record, which follows those that were trimmed
		return max(service, alarms.Trimmed)
	default:
		return service
	}
}

// alarmsAdvanceMin is how many records may follow the position that is stored with the alarms. After a crash, they are read again.
const alarmsAdvanceMin = 1024

// UpdateAlarms changes the alarms of a slot by a record. It returns what Alarms.Apply returned, once the record is on the disks of the
// whole in-sync set and applied here. No key is locked: records of alarms are instructions, and do not depend on what was read.
// Errors are those of Update.
func (e *Engine) UpdateAlarms(ctx context.Context, number api.Slot, record []byte) (any, error) {
	defer e.countLatency(time.Now())
	op, err := e.slots.get(number).beginOp(ctx)
	if err != nil {
		return nil, err
	}
	update, err := op.append(ctx, change{kind: recordAlarms, record: record}, op.end)
	if err != nil {
		op.end()
		return nil, err
	}
	select {
	case <-update.done:
		return update.result, update.err
	case <-ctx.Done():
		return nil, outcomeUnknown()
	}
}
