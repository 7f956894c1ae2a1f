package keypast

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// Fate says what a job that restores all keys does with one.
type Fate uint8

// The fates.
const (
	Unchanged Fate = iota // it stays, because it has had no change since the moment, or none by the request
	Changed               // it is restored
	Later                 // it stays, because it had neither state nor alarms at the moment
	Erased                // it stays, because it was erased since
)

// Selection is the fate of a key.
type Selection struct {
	Fate  Fate
	Point string // with Changed
	// IsUndo says that a restore is undone, so the key loses its state if it had none before. WasAbsent says that this is expected.
	IsUndo, WasAbsent bool
	IsDeletedSince    bool // the key may exist again
	// MayBeReplaced says that another life may have the name without a deletion: a restore may have brought it back.
	MayBeReplaced bool
}

// Keys yields the keys of a slot in all archives that a job may need, each once.
func (c *Chain) Keys(ctx context.Context, slot api.Slot, restore api.JobRestore) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		seen := make(map[string]bool)
		for i := 0; ; i++ {
			s, exists, err := c.source(ctx, i)
			if err != nil && !errors.Is(err, errUnrelated) {
				yield(nil, err)
			}
			if !exists {
				return
			}
			for key, err := range s.Keys(ctx, slot) {
				if (err != nil || len(key) > 0 && !seen[string(key)]) && !yield(key, err) {
					return
				}
				seen[string(key)] = true
			}
			if s.reaches(slot, cmp.Or(restore.At, restore.Began)) {
				return
			}
		}
	}
}

// reaches reports whether no earlier archive is needed for a time, which may be zero.
func (s source) reaches(slot api.Slot, at time.Time) bool {
	earliest, _ := s.Span(slot)
	return !earliest.IsZero() && !earliest.After(at)
}

// Select returns the fate of the key. The caller has seen that the archive is not behind. After an error, the key cannot be restored.
func (k Key) Select(ctx context.Context, restore api.JobRestore) (Selection, error) {
	selected, err := k.find(ctx, restore)
	if errors.Is(err, archive.ErrErased) || err != nil && k.erased != nil && k.erased.Time.After(cmp.Or(restore.At, restore.Began)) {
		return Selection{Fate: Erased}, nil
	}
	return selected, err
}

func (k Key) find(ctx context.Context, restore api.JobRestore) (Selection, error) {
	if err := k.checkCovered(ctx, restore); err != nil {
		return Selection{}, err
	}
	var notFound error
	for s, err := range k.sources(ctx) {
		if errors.Is(err, errUnrelated) {
			break
		} else if err != nil {
			return Selection{}, err
		}
		point, err := k.pointIn(ctx, s, restore.RestoreMoment, "")
		if err == nil {
			return k.judge(ctx, s, point, restore.Before != "")
		} else if notFound = err; !errors.As(err, new(older)) {
			return Selection{}, err
		} else if s.reaches(k.slot, restore.Began) {
			break
		}
	}
	if restore.Before != "" {
		return Selection{Fate: Unchanged}, nil
	}
	return Selection{}, refusal("%v", notFound)
}

// checkCovered returns an error unless the archives have all of the slot's changes from the time of the job that is undone, if that is known.
func (k Key) checkCovered(ctx context.Context, restore api.JobRestore) error {
	if restore.Began.IsZero() {
		return nil
	}
	var span api.ArchiveHistory
	for s, err := range k.sources(ctx) {
		if errors.Is(err, errUnrelated) {
			break
		} else if err != nil {
			return err
		}
		if k.addSpan(&span, s); s.reaches(k.slot, restore.Began) {
			isInJob := func(gap api.ArchiveGap) bool {
				return gap.To.After(restore.Began) && (restore.Ended.IsZero() || gap.From.Before(restore.Ended))
			}
			if !slices.ContainsFunc(span.Gaps, isInJob) {
				return nil
			}
			break
		}
	}
	return refusal("the archive lacks changes of slot %d from the time of the job, so it cannot show what the job has written", k.slot)
}

// judge returns the fate of a key whose moment is a point. A key may have changed without a record where another line begins.
func (k Key) judge(ctx context.Context, s source, point archive.Point, isBefore bool) (selected Selection, err error) {
	if err := k.checkErased(s, point); err != nil {
		return selected, err
	}
	line, _ := s.Catalog().Line(k.slot)
	hasChanged, isAfter, isDeleted := s.isParent || point.Line != line.ID, false, make(map[archive.Part]bool)
	selected.MayBeReplaced = hasChanged
	wasDeleted := false
	for c, err := range k.changes(ctx, s) {
		if err != nil {
			return selected, err
		} else if !point.Before(c.After) {
			wasDeleted = wasDeleted || c.deletesState()
			isDeleted[c.Part] = c.Deletes && c.After.Line == point.Line
			continue
		} else if !isAfter {
			hasChanged, selected.IsUndo, isAfter = true, isBefore && c.restore != "", true
		}
		selected.IsDeletedSince = selected.IsDeletedSince || c.deletesState()
		if c.restore != "" && wasDeleted {
			selected.MayBeReplaced = true
		}
	}
	if !hasChanged {
		return Selection{Fate: Unchanged}, nil
	}
	has := make(map[archive.Part]bool)
	for _, part := range []archive.Part{archive.State, archive.Alarms} {
		stream, err := s.Open(ctx, k.slot, k.key, part, point)
		if err != nil {
			return selected, err
		}
		has[part] = !stream.IsEmpty() && !isDeleted[part]
	}
	if !has[archive.State] && !has[archive.Alarms] && !selected.IsUndo {
		return Selection{Fate: Later}, nil
	}
	selected.Fate, selected.Point, selected.WasAbsent = Changed, s.fullName(point), !has[archive.State]
	return selected, nil
}
