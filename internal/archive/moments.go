package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Why the archive does not have a moment. Errors that wrap them say more.
var (
	ErrEarlier    = errors.New("the archive begins later") // its parent may have the moment
	ErrExpired    = errors.New("the moment has expired")
	ErrErased     = errors.New("the key was erased")
	ErrGap        = errors.New("the archive has a gap")
	ErrIncomplete = errors.New("the slot is not uploaded completely")
	ErrAmbiguous  = errors.New("the time is ambiguous")
	ErrNoChange   = errors.New("the archive has no such change of the key")
)

func formatTime(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000Z") }

// Latest returns the last point of a slot that can be restored. lacks is not nil if the slot is known to have had later changes.
func (r *Reader) Latest(slot api.Slot) (at Point, lacks, err error) {
	ls := r.lines(slot)
	for i, l := range slices.Backward(ls) {
		if !l.IsComplete {
			continue
		}
		// Lines that have begun where this one ends, and have no record, add nothing.
		for j := i; j < len(ls) && lacks == nil; j++ {
			if !ls[j].reaches(ls.at(j+1)) || !ls[j].End.Is(l.End) {
				lacks = fmt.Errorf("%w: slot %d lacks changes after %s", ErrGap, slot, formatTime(l.Ended))
			}
		}
		at = Point{l.ID, l.End.Seq}
		return at, lacks, nil
	}
	return Point{}, nil, fmt.Errorf("%w: slot %d", ErrIncomplete, slot)
}

// At returns the point at which a key was at a time: after its last change up to that time. A time after the last upload gets the last
// point, so the caller must know that the uploads have come so far.
func (r *Reader) At(ctx context.Context, slot api.Slot, key []byte, moment time.Time) (Point, error) {
	if erased, was := r.catalog.erasureOf(slot, key); was && moment.Before(erased.Time) {
		return Point{}, fmt.Errorf("%w at %s", ErrErased, formatTime(erased.Time))
	}
	l, err := r.lineAt(slot, moment)
	if err == nil && l.IsDamaged && len(key) == 0 { // the caller will list the slot's keys
		err = r.checkKeys(ctx, slot)
	}
	if err != nil {
		return Point{}, err
	}
	at, later := Point{l.ID, l.End.Seq}, (*Change)(nil)
	for change, err := range r.changesIn(ctx, slot, key, l.ID) {
		switch {
		case err != nil:
			return Point{}, err
		case later == nil && change.Time.After(moment):
			at, later = change.Before, &change
		case later != nil && !change.Time.After(moment):
			return Point{}, fmt.Errorf("%w: a clock was set back, or two nodes' clocks differed: change %s of %s precedes change %s of %s",
				ErrAmbiguous, later.After, formatTime(later.Time), change.After, formatTime(change.Time))
		}
	}
	return at, nil
}

// BeforeGap returns the last point of a slot before a gap. moment is in that gap.
func (r *Reader) BeforeGap(ctx context.Context, slot api.Slot, moment time.Time) (Point, error) {
	for _, l := range slices.Backward(r.lines(slot)) {
		if !l.IsComplete || l.Began.After(moment) {
			continue
		}
		if l.IsDamaged {
			return Point{l.ID, l.End.Seq}, r.checkKeys(ctx, slot)
		}
		return Point{l.ID, l.End.Seq}, nil
	}
	return Point{}, fmt.Errorf("%w: slot %d", ErrIncomplete, slot)
}

// lineAt returns the line that has a moment.
func (r *Reader) lineAt(slot api.Slot, moment time.Time) (*Line, error) {
	ls := r.lines(slot)
	first := ls.at(slices.IndexFunc(ls, func(l Line) bool { return l.IsComplete }))
	switch {
	case moment.Before(r.catalog.Horizon):
		return nil, fmt.Errorf("%w: the archive goes back to %s", ErrExpired, formatTime(r.catalog.Horizon))
	case first == nil:
		return nil, fmt.Errorf("%w: slot %d", ErrIncomplete, slot)
	case moment.Before(first.Began):
		return nil, fmt.Errorf("%w, at %s", ErrEarlier, formatTime(first.Began))
	}
	i := len(ls) - 1
	for ls[i].Began.After(moment) {
		i--
	}
	l, next := &ls[i], ls.at(i+1)
	from, until := l.Ended, "now"
	if next != nil {
		until = formatTime(next.Began) + " (" + cmp.Or(next.Reason, "the slot was uploaded again") + ")"
	}
	switch {
	case !l.IsComplete && next == nil:
		return nil, fmt.Errorf("%w: slot %d, since %s", ErrIncomplete, slot, formatTime(l.Began))
	case !l.IsComplete:
		from = l.Began
	case moment.Before(l.Ended) || l.reaches(next) || moment.Equal(l.Ended) && !l.IsBroken:
		return l, nil
	}
	return nil, fmt.Errorf("%w in slot %d, from %s until %s", ErrGap, slot, formatTime(from), until)
}

// Before returns the first change of a key that may have a write of a request. Its field Before is the point before the request.
func (r *Reader) Before(ctx context.Context, slot api.Slot, key []byte, request string) (Change, error) {
	return r.firstChange(ctx, slot, key, func(c Change) bool { return slices.Contains(c.Requests, request) })
}

// Change returns the change of a key that ends at a point.
func (r *Reader) Change(ctx context.Context, slot api.Slot, key []byte, id Point) (Change, error) {
	return r.firstChange(ctx, slot, key, func(c Change) bool { return c.After == id })
}

func (r *Reader) firstChange(ctx context.Context, slot api.Slot, key []byte, matches func(Change) bool) (Change, error) {
	for change, err := range r.Changes(ctx, slot, key) {
		if err != nil || matches(change) {
			return change, err
		}
	}
	return Change{}, ErrNoChange
}
