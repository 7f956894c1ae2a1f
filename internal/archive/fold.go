package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// faultFolding is the name of the fault that says why the last expiry could not fold a key.
	faultFolding = "folding"
	// foldedImage identifies the images that an expiry makes. They follow others at the same position.
	foldedImage = 1 << 63
)

// expiry writes a base from the runs that have expired.
type expiry struct {
	archiver *archiver
	reader   *Reader // of these runs
	writer   *tableWriter
	horizon  time.Time
	// settled is the time before which no change can have begun that later runs continue.
	settled time.Time

	spool     *os.File // has the new images of a key; nil: none was needed yet
	spooled   int64
	isSettled bool  // nothing is left that a later expiry could fold
	failure   error // of the last key that could not be folded
}

// cut is where the history of one part of a key begins from now on, in one line.
type cut struct {
	image     envelope // of the last chunk. Earlier items are dropped
	dropsAll  bool     // the image, too: it says that the key was absent, and has said so since the last expiry
	isNew     bool     // the image is in the spool
	spooledAt int64
}

func (e *expiry) run(ctx context.Context) ([]run, error) {
	defer func() { _ = e.spool.Close() }() // it has no name, and may be nil
	for slot := range e.reader.catalog.Lines {
		for key, err := range e.reader.Keys(ctx, api.Slot(slot)) {
			if err == nil {
				err = e.expireKey(ctx, api.Slot(slot), key)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return e.writer.finish(ctx, run{Time: e.horizon, IsBase: true, IsSettled: e.isSettled})
}

func (e *expiry) expireKey(ctx context.Context, slot api.Slot, key []byte) error {
	var cuts []cut
	e.spooled = 0
	for _, l := range e.reader.lines(slot) {
		for _, part := range []Part{State, Alarms} {
			if c, err := e.cutOf(ctx, place{slot: slot, key: key, line: l.ID, part: part}, l); err != nil {
				return err
			} else if c != nil {
				cuts = append(cuts, *c)
			}
		}
	}
	return e.writeKey(ctx, keyPrefix(slot, key), cuts)
}

// cutOf returns the cut of a part, or nil if all of it stays.
func (e *expiry) cutOf(ctx context.Context, of place, l Line) (*cut, error) {
	last, hasMore, err := e.lastExpired(ctx, of)
	if err != nil || last == nil || !l.IsComplete {
		return nil, err
	}
	s, err := e.reader.Open(ctx, of.slot, of.key, of.part, Point{of.line, last.seq})
	if errors.Is(err, ErrGap) || errors.Is(err, ErrExpired) || err == nil && s.image.seq > last.seq {
		return nil, nil // its base follows
	} else if err != nil {
		return nil, err
	}
	// Without an image, the one of the base may be in a later run. The key is folded when that has expired too.
	mayFold := s.image.image != 0 || !l.Completed.After(e.horizon)
	if s.RecordCount > 0 && e.archiver.Fold != nil && len(of.key) > 0 {
		if e.isSettled = e.isSettled && mayFold; mayFold {
			if c, err := e.fold(ctx, s, *last); c != nil || err != nil {
				return c, err
			}
		}
	}
	if s.image.image == 0 {
		return nil, nil
	}
	e.isSettled = e.isSettled && (s.HasImage || s.image.isOldest)
	return &cut{image: s.image, dropsAll: s.image.isAbsent && s.image.isOldest && s.RecordCount == 0 && !hasMore}, nil
}

// lastExpired returns the last image or end of a change up to which a part has expired, and whether items follow it.
func (e *expiry) lastExpired(ctx context.Context, of place) (last *envelope, hasMore bool, err error) {
	var open *envelope // the last record of a change that may continue
	for next, err := range e.reader.envelopes(ctx, of.slot, of.key, of.line) {
		if err != nil {
			return nil, false, err
		}
		if next.part != of.part {
			continue
		}
		if open != nil && !next.continues {
			last = open
		}
		if next.image == 0 && next.time.After(e.horizon) {
			e.isSettled = false
			return last, true, nil
		}
		if open = &next; next.image != 0 {
			last, open = &next, nil
		}
	}
	if open != nil && !open.time.Before(e.settled) {
		e.isSettled = false
		return last, true, nil
	} else if open != nil {
		last = open
	}
	return last, false, nil
}

// fold makes an image of a stream that ends with last. If the service refuses the stream, it returns no cut.
func (e *expiry) fold(ctx context.Context, s *Stream, last envelope) (_ *cut, err error) {
	if e.spool == nil {
		if e.spool, err = os.CreateTemp(e.archiver.TempDir, "archive-*"); err == nil {
			err = os.Remove(e.spool.Name())
		}
		if err != nil {
			return nil, fmt.Errorf("cannot keep an image: %w", err)
		}
	}
	to := io.NewOffsetWriter(e.spool, e.spooled)
	exists, err := e.archiver.Fold(ctx, s, to)
	if _, isUnusable := errors.AsType[*ObjectError](err); isUnusable || ctx.Err() != nil {
		return nil, errors.Join(err, ctx.Err())
	} else if err != nil {
		e.failure, e.isSettled = fmt.Errorf("the expired changes of a key in slot %d stay: %w", s.Slot, err), false
		return nil, nil
	}
	size, _ := to.Seek(0, io.SeekCurrent)
	c := &cut{image: envelope{place: last.place, time: last.time, size: size, isAbsent: !exists}, isNew: true, spooledAt: e.spooled}
	c.image.image, e.spooled, e.isSettled = foldedImage, e.spooled+size, e.isSettled && exists
	return c, nil
}

// spooledItem is an item of a new image. The value of a chunk is read when it is written.
type spooledItem struct {
	item
	offset, size int64
}

func (c cut) newItems() (items []spooledItem) {
	chunk := c.image
	chunk.index, chunk.isOldest = 0, true
	for done := int64(0); c.isNew && !chunk.isLast; chunk.index++ {
		chunk.size = min(c.image.size-done, ChunkSizeMax)
		chunk.isLast = done+chunk.size == c.image.size
		items = append(items, spooledItem{item: chunk.item()}, spooledItem{item{id: chunk.dataID()}, c.spooledAt + done, chunk.size})
		done += chunk.size
	}
	return items
}

// writeKey writes the items of a key from its cuts on.
func (e *expiry) writeKey(ctx context.Context, prefix []byte, cuts []cut) error {
	var added []spooledItem
	for _, c := range cuts {
		added = append(added, c.newItems()...)
	}
	slices.SortFunc(added, func(a, b spooledItem) int { return compareItems(a.item, b.item) })
	writeAdded := func(before []byte) (err error) {
		for ; err == nil && len(added) > 0 && bytes.Compare(added[0].id, before) < 0; added = added[1:] {
			err = e.writeSpooled(ctx, added[0])
		}
		return err
	}
	for it, err := range e.reader.scanner.scan(ctx, spanOf(prefix)) {
		if err == nil {
			err = writeAdded(it.id)
		}
		if err != nil {
			return err
		}
		if kept, stays := afterCuts(it, cuts); stays && e.reader.catalog.needs(placeOf(it.id)) {
			if err := e.writer.add(ctx, kept); err != nil {
				return err
			}
		}
	}
	return writeAdded(afterPrefix(prefix))
}

func (e *expiry) writeSpooled(ctx context.Context, it spooledItem) error {
	if it.size > 0 {
		it.value = make([]byte, it.size)
		if _, err := e.spool.ReadAt(it.value, it.offset); err != nil {
			return fmt.Errorf("cannot read an image back: %w", err)
		}
	}
	return e.writer.add(ctx, it.item)
}

// afterCuts reports whether an item stays. It marks the envelopes of an image with which a history begins.
func afterCuts(it item, cuts []cut) (kept item, stays bool) {
	at := placeOf(it.id)
	for _, c := range cuts {
		switch {
		case at.line != c.image.line || at.part != c.image.part || at.seq > c.image.seq:
		case at.seq < c.image.seq || at.image != c.image.image || c.dropsAll || c.isNew:
			return it, false
		case it.id[len(it.id)-idTailSize] == sectionEnvelopes:
			e := envelopeOf(it)
			e.isOldest = true
			return e.item(), true
		}
	}
	return it, true
}
