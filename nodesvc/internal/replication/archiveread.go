package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/record"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// freshBytesMax is how many bytes of applied records stay in memory for their upload. Others are read from the log.
const freshBytesMax = 16 << 20

// Why Archiving.Records cannot continue after a position.
var (
	ErrForked  = errors.New("the log does not lead through the position")
	ErrTrimmed = slotlog.ErrTrimmed
)

// keepFresh notes that records were applied.
func (s *slot) keepFresh(entries []slotlog.Entry) {
	all := s.engine.archiving
	if all.mode.Load() != archiveOn || len(entries) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all.noteChange(s)
	fresh, size := s.archive.fresh, sizeOf(entries)
	follows := len(fresh) == 0 || fresh[len(fresh)-1].Seq+1 == entries[0].Seq
	if s.primary != nil && follows && all.freshBytes.Load()+size <= freshBytesMax {
		all.freshBytes.Add(size)
		s.archive.fresh = append(fresh, entries...)
	}
}

// takeFresh removes the records that a locked slot has kept for their upload.
func (s *slot) takeFresh() []slotlog.Entry {
	fresh := s.archive.fresh
	s.archive.fresh = nil
	s.engine.archiving.freshBytes.Add(-sizeOf(fresh))
	return fresh
}

func sizeOf(entries []slotlog.Entry) (size int64) {
	for i := range entries {
		size += int64(entryHead + len(entries[i].Record))
	}
	return size
}

// Records returns committed records that follow a position: at least one if there is any, and at most about sizeMax bytes.
func (a *Archiving) Records(number api.Slot, after record.Position, sizeMax int) ([]record.Record, error) {
	s, from := a.engine.slots.get(number), seq(after.Seq)+1
	s.mu.Lock()
	entries, upTo, truncations := s.takeFresh(), s.uploadLimit(), s.log.mark.truncationCount()
	s.mu.Unlock()
	if from > upTo {
		return nil, nil
	}
	var err error
	if len(entries) > 0 && entries[0].Seq <= from && from <= entries[len(entries)-1].Seq {
		entries = fitting(entries[from-entries[0].Seq:], sizeMax)
	} else if entries, err = s.log.store.Read(number, from, sizeMax); err != nil {
		return nil, err
	}
	if len(entries) == 0 || s.log.mark.truncationCount() != truncations { // another log may have records that are not committed
		return nil, nil
	}
	if chainDigest(after.Digest, entries[0]) != entries[0].Digest {
		return nil, ErrForked
	}
	records := make([]record.Record, min(len(entries), int(upTo-from+1)))
	for i := range records {
		if records[i], err = archivedForm(entries[i]); err != nil {
			return nil, fmt.Errorf("cannot read record %d of slot %d: %w", entries[i].Seq, number, err)
		}
	}
	return records, nil
}

func archivedForm(entry slotlog.Entry) (record.Record, error) {
	e, err := unwrap(entry)
	r := record.Record{Epoch: entry.Epoch, Seq: uint64(entry.Seq), Digest: entry.Digest}
	if e.micros != 0 {
		r.Time = time.UnixMicro(int64(e.micros))
	}
	switch {
	case e.kind == recordRestore && (len(e.record) == 0 || e.record[0] != pieceLast):
		r.Effect = record.Passes
	case e.kind == recordRestore, e.micros == 0:
		r.Effect = record.Breaks
	case e.kind == recordAlarms && len(e.key) == 0:
		r.Effect = record.Passes
	default:
		origin := e.origin()
		r.Key, r.Data, r.Requests, r.Continues, r.Deletes = e.key, e.record, origin.Requests, origin.Continues, origin.Deletes
		if e.kind == recordAlarms {
			r.Part = record.Alarms
		}
	}
	return r, err
}

// Base returns the position after which the log begins since the last copy or cut. It may have been trimmed since.
func (a *Archiving) Base(number api.Slot) record.Position {
	s := a.engine.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	return record.Position{Epoch: epochAt(s.log.meta.History, s.log.meta.Base), Seq: uint64(s.log.meta.Base), Digest: s.log.meta.Digest}
}

// Applied returns the position of the last record that is applied.
func (a *Archiving) Applied(number api.Slot) record.Position {
	s := a.engine.slots.get(number)
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applier.position()
}

// position needs both locks.
func (a *applier) position() record.Position {
	return record.Position{Epoch: epochAt(a.slot.log.meta.History, a.applied), Seq: uint64(a.applied), Digest: a.tip}
}

// Moment is a moment between two records of a slot that this store serves.
type Moment struct {
	At     record.Position
	Epoch  api.Epoch // as LogStatus.Epoch
	Locked []string  // the keys that an update has locked; only Pause sets it
}

// Pause calls read while no record of a slot is applied. Its own errors are *api.Problem.
func (a *Archiving) Pause(number api.Slot, read func() error) (Moment, error) {
	s := a.engine.slots.get(number)
	var locked []string
	moment, err := s.betweenRecords(func() error {
		locked = s.keys.Locked()
		return read()
	})
	moment.Locked = locked
	return moment, err
}

// Confirm returns nil if this store still serves a slot in an epoch, so that no other store has changed the slot before the call.
func (a *Archiving) Confirm(ctx context.Context, number api.Slot, epoch api.Epoch) error {
	op, err := a.engine.slots.get(number).beginOp(ctx)
	if err != nil {
		return err
	}
	defer op.end()
	if err = op.confirm(ctx, nil); err == nil && a.Status(number).Epoch != epoch {
		return api.NewProblem(api.CodeSlotMoving, "the slot has begun another epoch")
	}
	return err
}

// PauseKey is Pause, but also waits until no update of a key is in progress.
func (a *Archiving) PauseKey(ctx context.Context, number api.Slot, key []byte, read func() error) (Moment, error) {
	s := a.engine.slots.get(number)
	unlock, err := s.keys.Lock(ctx, string(key))
	if err != nil {
		return Moment{}, api.NewProblem(api.CodeSlotMoving, "another request of the key has not ended")
	}
	defer unlock()
	return s.betweenRecords(read)
}

func (s *slot) betweenRecords(read func() error) (Moment, error) {
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	s.mu.Lock()
	moment, isPrimary := Moment{At: s.applier.position(), Epoch: s.settledEpoch()}, s.primary != nil
	isOpen := isPrimary && s.primary.open
	s.mu.Unlock()
	switch {
	case !isPrimary:
		return Moment{}, s.notOwner()
	case !isOpen:
		return Moment{}, api.NewProblem(api.CodeSlotMoving, "the slot is changing hands")
	}
	return moment, read()
}

// ViewSlot returns the service's state of a slot, without alarms. Call it within Pause or PauseKey.
func (a *Archiving) ViewSlot(number api.Slot) (View, error) {
	return a.engine.states.serviceView(number)
}

// Spool creates a temporary file.
func (a *Archiving) Spool() (slotlog.Spool, error) { return a.engine.options.Log.Spool() }

// SlotSize returns about how many bytes the state of a slot has, or 0 if that is not known.
func (a *Archiving) SlotSize(number api.Slot) int64 { return int64(a.engine.states.size(number)) }
