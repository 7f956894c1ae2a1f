package keypast

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// Choice is the point to which a restore returns.
type Choice struct {
	Point  string
	Last   *api.ArchivedChange // before the point; nil: its archive has none
	Undone api.ChangeCount     // after the point
	Notes  []string
}

// older says that an archive does not have a moment, and its parent may.
type older struct{ error }

// Choose returns the point of a moment. behind is from Head. A time must be from before the upload that Head has checked.
func (k Key) Choose(ctx context.Context, moment api.RestoreMoment, behind string) (Choice, error) {
	if err := k.checkKnown(ctx); errors.Is(err, errUnknown) {
		return Choice{}, unknown(behind)
	} else if err != nil {
		return Choice{}, err
	}
	if moment.Undo && behind != "" {
		return Choice{}, refusal("the last restore is not known: %s", behind).WithNext("name the restore: --before ID")
	}
	var (
		newer    []source
		notFound error
	)
	for s, err := range k.sources(ctx) {
		if errors.Is(err, errUnrelated) {
			return Choice{}, refusal("%v; %v", notFound, err)
		} else if err != nil {
			return Choice{}, err
		}
		point, err := k.pointIn(ctx, s, moment, behind)
		if err == nil {
			return k.describe(ctx, s, point, newer, behind)
		} else if !errors.As(err, new(older)) {
			return Choice{}, err
		}
		newer, notFound = append(newer, s), err
	}
	if behind != "" && moment.At.IsZero() {
		return Choice{}, refusal("%v, but %s", notFound, behind).WithNext("stead archive status")
	}
	return Choice{}, refusal("%v", notFound).WithNext("see what the archive has: stead archive history KEY")
}

func (k Key) pointIn(ctx context.Context, s source, moment api.RestoreMoment, behind string) (archive.Point, error) {
	switch {
	case moment.Undo:
		return k.beforeLastRestore(ctx, s)
	case moment.Before != "":
		found, err := s.Before(ctx, k.slot, k.key, moment.Before)
		if errors.Is(err, archive.ErrNoChange) {
			err = older{fmt.Errorf("the archive has no change of the key by request %q", api.Truncate(moment.Before))}
		}
		return found.Before, err
	case moment.Change != "":
		id, point, isValid := k.chain.parse(moment.Change)
		err := archive.ErrNoChange
		if isValid && id == s.id {
			_, err = s.Change(ctx, k.slot, k.key, point)
		}
		if errors.Is(err, archive.ErrNoChange) {
			err = older{fmt.Errorf("the archive has no change %q of the key", api.Truncate(moment.Change))}
		}
		return point, err
	default:
		return k.at(ctx, s, moment.At, behind)
	}
}

// beforeLastRestore refuses if a gap follows that restore, because the gap may have had another one.
func (k Key) beforeLastRestore(ctx context.Context, s source) (archive.Point, error) {
	found, err := k.latest(ctx, s, 1, func(c change) bool { return c.isFirst })
	if err != nil {
		return archive.Point{}, err
	} else if len(found) == 0 {
		return archive.Point{}, older{errors.New("the archive has no restore of the key")}
	}
	last := found[0]
	_, gaps := s.Span(k.slot)
	if s.isParent || slices.ContainsFunc(gaps, func(gap api.ArchiveGap) bool { return gap.To.After(last.Time) }) {
		return archive.Point{}, refusal("the last restore is not known: the archive has a gap after the one at %s", formatTime(last.Time)).
			WithNext("to undo that one: --before %s", last.restore)
	}
	return last.Before, nil
}

func (k Key) at(ctx context.Context, s source, moment time.Time, behind string) (archive.Point, error) {
	point, err := s.At(ctx, k.slot, k.key, moment)
	line, _ := s.Catalog().Line(k.slot)
	earliest, _ := s.Span(k.slot)
	isAtEnd := err == nil && point.Line == line.ID && !moment.Before(line.Ended)
	switch {
	case errors.Is(err, archive.ErrEarlier), earliest.IsZero() && moment.Before(s.Catalog().Created):
		return point, older{err}
	case isAtEnd && s.isParent && moment.After(s.Catalog().Changed()):
		err = fmt.Errorf("%w: archive %s ends at %s, and the next one begins later", archive.ErrGap, s.id, formatTime(s.Catalog().Changed()))
	case isAtEnd && !s.isParent && behind != "":
		err = fmt.Errorf("%w: %s", archive.ErrGap, behind)
	}
	if !errors.Is(err, archive.ErrGap) && !errors.Is(err, archive.ErrIncomplete) {
		return point, err
	}
	found, readErr := k.latest(ctx, s, 1, func(c change) bool { return !c.Time.After(moment) })
	if readErr != nil || len(found) == 0 {
		return point, err
	}
	last := found[0]
	return point, refusal("%v", err).WithNext("the key's last change before that is of %s: --change %s", formatTime(last.Time), s.name(last.After))
}

// describe sums up the changes around a point. newer are the archives that follow its own.
func (k Key) describe(ctx context.Context, own source, point archive.Point, newer []source, behind string) (Choice, error) {
	choice := Choice{Point: own.fullName(point)}
	var last *change
	for _, s := range slices.Backward(append(newer, own)) {
		for c, err := range k.changes(ctx, s) {
			switch {
			case err != nil:
				return choice, err
			case s.id == own.id && !point.Before(c.After):
				last = &c
			default:
				count(&choice.Undone, c)
			}
		}
	}
	var since time.Time
	if last != nil {
		choice.Last, since = new(last.describe()), last.Time
	}
	_, gaps := own.Span(k.slot)
	line, _ := own.Catalog().Line(k.slot)
	switch {
	case own.isParent:
		choice.Notes = []string{fmt.Sprintf("the state is from the earlier archive %s, which lacks what its nodes had not uploaded when it ended", own.id)}
	case behind != "":
		choice.Notes = []string{"the key may have had more changes than these: " + behind}
	case point.Line != line.ID && slices.ContainsFunc(gaps, func(gap api.ArchiveGap) bool { return gap.To.After(since) }):
		choice.Notes = []string{"the key may have had more changes than these: the archive has a gap"}
	}
	return choice, nil
}
