package archiving

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// fillKey gives a key its state, and then its alarms. It replaces what an earlier attempt has written.
func (f *slotFill) fillKey(ctx context.Context, key []byte) error {
	if f.isAnnex(key) && annexkey.Log.Has(key) { // the archive has no images of logs
		return nil
	}
	at, changed, err := f.keyPoint(ctx, f.result.Slot, key, f.last)
	if errors.Is(err, archive.ErrErased) || err == nil && f.isErased(key, at) {
		return f.followLife(ctx, key, at, nil, func() error { return nil })
	}
	f.mu.Lock()
	f.listed[string(key)] = true
	f.mu.Unlock()
	hasState := false
	if err == nil && !f.isWhole {
		err = f.withImage(ctx, key, archive.State, at, func(image *keyops.Spool) error {
			hasState = image != nil
			return f.followLife(ctx, key, at, image, func() error { return f.installState(ctx, key, readerOf(image)) })
		})
	}
	if err == nil {
		err = f.withImage(ctx, key, archive.Alarms, at, func(image *keyops.Spool) error { return f.installAlarms(ctx, key, readerOf(image)) })
	}
	if err == nil && !f.isAnnex(key) {
		f.note(changed, hasState)
	}
	return err
}

// isErased reports whether a key was erased after a point, and counts it then. A later archive of level 11 has only its own marks.
func (f *slotFill) isErased(key []byte, at archive.Point) bool {
	slot, record := f.result.Slot, f.erased.of(annexkey.Owner(key))
	is := record != nil && f.reader.Precedes(slot, at, record.Position) ||
		slices.ContainsFunc(f.later, func(l *archive.Successor) bool { return !l.Newest.ErasedAt(slot, key).IsZero() })
	if is && !f.isAnnex(key) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.result.Erased++
	}
	return is
}

func (f *slotFill) isAnnex(key []byte) bool {
	return f.agent.Restrictions.HasAnnexes && annexkey.Is(key)
}

// deleteErased deletes the keys of a slot that is archived as a whole, and were erased after a point.
func (f *slotFill) deleteErased(ctx context.Context, at archive.Point) error {
	return f.deleteKeys(ctx, func(key []byte) bool { return f.isErased(key, at) })
}

// deleteUnlisted deletes what an outdated replica has of keys that were erased or deleted since. The archive must have all of the slot.
func (f *slotFill) deleteUnlisted(ctx context.Context) error {
	if f.isWhole || slices.ContainsFunc(f.result.Losses, func(loss archivefill.Loss) bool { return loss.Key == "" }) {
		return nil
	}
	return f.deleteKeys(ctx, func(key []byte) bool { return !f.listed[string(key)] })
}

func (f *slotFill) deleteKeys(ctx context.Context, isGone func(key []byte) bool) error {
	service := f.agent.Service
	if service == nil { // it cannot erase either
		return nil
	}
	var gone [][]byte
	for state, err := range service.Keys(f.result.Slot) {
		if err != nil {
			return err
		} else if isGone(state.Key) {
			gone = append(gone, slices.Clone(state.Key))
		}
	}
	for _, key := range gone {
		err := f.installState(ctx, key, nil)
		if err == nil {
			err = f.installAlarms(ctx, key, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withImage calls install with the image of a part of a key, or with nil if the key does not have that part.
func (f *slotFill) withImage(ctx context.Context, key []byte, part archive.Part, at archive.Point, install func(*keyops.Spool) error) error {
	stream, err := f.reader.Open(ctx, f.result.Slot, key, part, at)
	if err != nil {
		return err
	}
	if stream.IsEmpty() {
		return install(nil)
	}
	size := min(stream.ImageBytes+stream.RecordBytes, fillBytesMax)
	if err := f.bytes.Acquire(ctx, size); err != nil {
		return err
	}
	defer f.bytes.Release(size)
	image := &keyops.Spool{Dir: f.agent.Dir}
	defer image.Discard()
	switch exists, err := f.fold(ctx, stream, image); {
	case err != nil:
		return err
	case !exists:
		return install(nil)
	}
	return install(image)
}

// readerOf returns nil for a nil image.
func readerOf(image *keyops.Spool) io.Reader {
	if image == nil {
		return nil
	}
	return bufio.NewReaderSize(image.Reader(), int(min(image.Size(), keyops.ImageBufferSize)))
}

func (f *slotFill) installState(ctx context.Context, key []byte, image io.Reader) error {
	slot := f.result.Slot
	service := f.agent.Service
	if service == nil {
		return api.NewProblem(api.CodeServiceMismatch, "the archive has single keys, which the service cannot install").WithNext(sameService)
	}
	if image == nil {
		if _, err := service.Key(slot, key); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	if f.isAnnex(key) { // it has no program, and its hash does not lead to its slot
		return f.opened.Engine.UpdateParts(ctx, slot, key, f.whileClosed(service.Install(slot, key, image)))
	}
	// Without mayApply an error keeps its code. An unknown outcome does no harm here.
	return f.agent.Keys.Around(ctx, key, image == nil, func(_, lasting context.Context, _ func()) error {
		return f.opened.Engine.UpdateParts(lasting, slot, key, f.whileClosed(service.Install(slot, key, image)))
	})
}

// installAlarms pauses the alarms of an earlier moment, which the lost cluster may have sent since.
func (f *slotFill) installAlarms(ctx context.Context, key []byte, image io.Reader) error {
	if image == nil {
		view, err := f.opened.Alarms.Store.ViewKey(f.result.Slot, key)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err == nil {
			_ = view.Close() // it has only read
		}
	}
	records := alarms.Install(key, image, false)
	if !f.at.IsZero() {
		records = alarms.InstallPaused(key, image) // they may have been sent since
	}
	for record, err := range f.whileClosed(records) {
		if err == nil {
			_, err = f.opened.Engine.UpdateAlarms(ctx, f.result.Slot, record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// whileClosed yields records as long as the node serves no client. Another command may have ended the rebuild.
func (f *slotFill) whileClosed(records iter.Seq2[[]byte, error]) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for record, err := range records {
			if err == nil {
				err = f.agent.checkFilling(f.archive.ID(), f.at)
			}
			if !yield(record, err) || err != nil {
				return
			}
		}
	}
}

// fillWhole restores the slot's snapshot, and appends the records that followed it.
func (f *slotFill) fillWhole(ctx context.Context) error {
	slot := f.result.Slot
	at, changed, err := f.keyPoint(ctx, slot, nil, f.last)
	if err != nil {
		return err
	}
	stream, err := f.reader.Open(ctx, slot, nil, archive.State, at)
	if err != nil {
		return err
	}
	if !stream.HasImage {
		return errors.New("the archive has no snapshot of the slot")
	}
	held, end, err := f.opened.Engine.BeginHold(ctx, slot)
	if err != nil {
		return err
	}
	if err = f.restoreSnapshot(held, stream); err == nil {
		err = f.appendRecords(held, stream)
	}
	if end(); err == nil {
		err = f.deleteErased(ctx, at)
	}
	if err == nil {
		f.note(changed, false)
	}
	return err
}

func (f *slotFill) restoreSnapshot(held context.Context, stream *archive.Stream) error {
	image := stream.Image(held)
	defer image.Close()
	spool := &keyops.Spool{Dir: f.agent.Dir} // the engine would report a missing object as a state that is malformed
	defer spool.Discard()
	if _, err := io.Copy(spool, image); err != nil {
		return err
	}
	if err := f.agent.checkFilling(f.archive.ID(), f.at); err != nil {
		return err
	}
	return f.opened.Engine.Restore(held, stream.Slot, spool.Reader(), true)
}

// appendRecords appends the records of a stream. An error of Service.Apply was a result in the lost cluster too, so the
// records after it follow. All are committed if the hold lasts to the end.
func (f *slotFill) appendRecords(held context.Context, stream *archive.Stream) error {
	next, stop := iter.Pull2(stream.Records(held))
	defer stop()
	record, readErr, more := next()
	for idle := 0; ; {
		idle++
		err := f.opened.Engine.UpdateParts(held, stream.Slot, nil, f.whileClosed(func(yield func([]byte, error) bool) {
			for more && yield(record.Data, readErr) {
				record, readErr, more = next()
				idle = 0
			}
		}))
		switch {
		case !f.opened.Engine.Holds(held, stream.Slot):
			return api.NewProblem(api.CodeSlotMoving, "slot %d has got another primary", stream.Slot)
		case err == nil || idle > 0 || held.Err() != nil:
			return err
		}
	}
}
