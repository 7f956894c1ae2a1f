package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/archive/bucket"
)

const (
	// waitingSizeMax is how many bytes may wait for missing bundles. More are dropped, and replicas upload them again.
	waitingSizeMax = 256 << 20
	// faultsMax is how many objects that Stead has not written a catalog remembers.
	faultsMax = 256
	// snapshotIntervals is for how many intervals between uploads the snapshot may lack what a rebuild needs, such as a suspension.
	snapshotIntervals = 5
)

// roundIfDue returns a step that does a round if a node has uploaded something since the last one, and its time has come. It has at once
// while slots have yet to be uploaded, and while an erasure waits.
func (a *archiver) roundIfDue() func(context.Context) error {
	var (
		last    time.Time // when the last round that has succeeded began
		uploads uint64
	)
	return func(ctx context.Context) error {
		order, c := a.Order(), a.current()
		interval := order.Round()
		if len(order.Archiver.Erasures) > 0 || c.isStarting() {
			interval = 2 * time.Duration(order.Every)
		} else if order.Archiver.Revision != c.Revision {
			interval = snapshotIntervals * time.Duration(order.Every)
		}
		hasNews := order.Archiver.Uploads != uploads || order.Archiver.Revision != c.Revision || order.ArchiveSettings != c.Settings ||
			!order.Uploaded.Time.IsZero() && order.Uploaded.Lagging != c.Uploaded.Lagging
		if !last.IsZero() && (!hasNews && !c.isSilentlyStalled() && c.lostBundle() == nil || time.Since(last) < interval) {
			return nil
		}
		began := time.Now()
		if err := a.round(ctx); err != nil {
			return err
		}
		last, uploads = began, order.Archiver.Uploads
		return nil
	}
}

// isStarting reports whether a young archive still waits for the first line of a slot. Its operator waits too.
func (c *Catalog) isStarting() bool {
	isYoung := c.Clock.Sub(c.Created) < c.Settings.Round()
	return isYoung && slices.ContainsFunc(c.Lines, func(ls lines) bool { return len(ls) == 0 || !ls.newest().IsComplete })
}

// isSilentlyStalled reports whether a line lacks records, and the catalog's summary could not say so yet.
func (c *Catalog) isSilentlyStalled() bool {
	return slices.ContainsFunc(c.Lines, func(ls lines) bool {
		l := ls.newest()
		return l != nil && !l.Stalled.IsZero() && c.Clock.Sub(l.Stalled) <= stalledRounds*c.Settings.Round()
	})
}

// round merges all bundles, and deletes them.
func (a *archiver) round(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.checkAlone(ctx); err != nil {
		return err
	}
	objects, err := a.Archive.list(ctx, dirIn)
	if err != nil {
		return err
	}
	next, isThere, now := a.catalog.clone(), inboxOf(objects), a.clock.read()
	maps.DeleteFunc(next.Faults, func(name string, f fault) bool {
		isBack, isPast := isThere[name] && f.IsMissing, !isThere[name] && !next.awaitsRepetition(name, f, now)
		return strings.HasPrefix(name, dirIn) && (isBack || isPast)
	})
	next.Merged = slices.DeleteFunc(slices.Clone(next.Merged), func(name string) bool { return !isThere[name] })
	if err := a.audit(ctx, next); err != nil {
		return err
	}
	if err := a.takeSnapshot(ctx, next); err != nil {
		return err
	}
	for objects = next.unmerged(objects); ; next.Merged = nil {
		if objects, err = a.takeBatch(ctx, next, isThere, objects); err == nil {
			err = a.commit(ctx, next, nil)
		}
		if err == nil {
			err = a.Archive.delete(ctx, next.Merged)
		}
		if err != nil || len(objects) == 0 {
			return err
		}
		next = next.clone()
	}
}

// checkAlone returns an error if the bucket has a catalog that the control plane does not know of: a copy of this cluster writes to the
// archive, or the members have returned with older disks. Either may have deleted what the known catalog needs.
func (a *archiver) checkAlone(ctx context.Context) error {
	names, err := a.Archive.listCatalogs(ctx)
	for _, name := range names {
		if name.number > a.catalog.Number+1 || name.number > a.catalog.Number && name.term >= a.term {
			a.isDeposed = true
			return fmt.Errorf("%w: another archiver has written %s", errDeposed, a.Archive.path(name.String()))
		}
	}
	return err
}

func (a *archiver) takeSnapshot(ctx context.Context, next *Catalog) error {
	revision := a.Order().Archiver.Revision
	if next.Snapshot != "" && next.Revision == revision {
		return nil
	}
	snapshot, err := a.Control.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("cannot get a snapshot of the control plane: %w", err)
	}
	next.Snapshot, next.Revision = newDataName(a.term), revision
	if err := a.Archive.put(ctx, next.Snapshot, snapshot); err != nil {
		return err
	}
	return a.Archive.put(ctx, next.Snapshot+copySuffix, snapshot)
}

// takeBatch adds the first of some bundles to a catalog, as a run, and returns the others.
func (a *archiver) takeBatch(ctx context.Context, next *Catalog, listed inbox, objects []bucket.Object) (rest []bucket.Object, err error) {
	if len(objects) == 0 {
		return nil, nil
	}
	b, rest, err := a.Archive.bundles(nil).readBatch(ctx, next, listed, objects)
	if err != nil {
		return nil, err
	}
	waiting, err := a.Archive.waiting(ctx, next)
	if unusable, is := errors.AsType[*ObjectError](err); is {
		b.unusable[next.Waiting], waiting = unusable, new(Bundle)
	} else if err != nil {
		return nil, err
	}
	now := a.clock.read()
	for name, unusable := range b.unusable {
		if f := faultOf(unusable, now); f.IsOwn || len(next.Faults) < faultsMax {
			a.Logger.Warn("the archive has an unusable object", "error", unusable)
			next.Faults[name] = f
		}
	}
	b.add(waiting)
	in := intake{catalog: next, now: now}
	in.take(&b.Bundle)
	runs, err := a.Archive.writeRun(ctx, a.term, run{Time: now, Oldest: in.oldest}, in.items)
	if err != nil {
		return nil, err
	}
	next.Runs = append(next.Runs, runs...)
	next.noteMerged(b.names)
	return rest, a.putWaiting(ctx, next, &in.waiting)
}

func (a *archiver) putWaiting(ctx context.Context, next *Catalog, waiting *Bundle) error {
	if next.Waiting = ""; waiting.IsEmpty() || waiting.Size() > waitingSizeMax {
		return nil
	}
	next.Waiting = newDataName(a.term)
	return a.Archive.put(ctx, next.Waiting, waiting.encode())
}

func faultOf(unusable *ObjectError, now time.Time) fault {
	isMissing := errors.Is(unusable, ErrMissing)
	return fault{Since: now, Text: faultText(unusable), IsOwn: isMissing || errors.Is(unusable, ErrDamaged), IsMissing: isMissing}
}

// faultText returns the text of an error, at most a few lines.
func faultText(err error) string { return fmt.Sprintf("%.300s", err) }
