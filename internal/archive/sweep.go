package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// retiredTime is how long readers can go on with runs that were replaced.
	retiredTime = time.Hour
	// unsweptMax is how many catalogs are committed between two sweeps.
	unsweptMax = 100
)

// sweepIfDue sweeps now and then.
func (a *archiver) sweepIfDue(ctx context.Context) (did bool, err error) {
	a.mu.Lock()
	c, isDue := a.catalog, a.unswept >= unsweptMax
	a.mu.Unlock()
	grace := min(retiredTime, time.Duration(c.Settings.Keep)/windows)
	if !isDue && (len(c.Retired) == 0 || a.clock.read().Sub(c.Retired[0].Time) < 2*grace) {
		return false, nil
	}
	return true, a.sweep(ctx, grace)
}

// sweep deletes the objects that no reader needs: earlier catalogs, runs that were retired before the grace, and what failed attempts
// have left. It deletes only names that this archiver or an earlier one has made.
//
// Its commit proves that the archiver still has its term. A later one begins with that catalog or a later one, and so needs none of these.
func (a *archiver) sweep(ctx context.Context, grace time.Duration) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.checkAlone(ctx); err != nil {
		return err
	}
	next, now := a.catalog.clone(), a.clock.read()
	next.Retired = slices.DeleteFunc(next.Retired, func(r run) bool { return now.Sub(r.Time) >= grace })
	var unneeded []string
	maps.DeleteFunc(next.Faults, func(name string, f fault) bool {
		isLost := f.IsOwn && !f.IsMissing && strings.HasPrefix(name, dirIn) && (grace == 0 || now.Sub(f.Since) > time.Duration(next.Settings.Keep))
		if isLost {
			unneeded = append(unneeded, name)
		}
		return isLost
	})
	others, err := a.unneeded(ctx, next)
	if err != nil {
		return err
	}
	if err := a.commit(ctx, next, nil); err != nil {
		return err
	}
	if err := a.Archive.delete(ctx, append(unneeded, others...)); err != nil {
		a.unswept = unsweptMax
		return err
	}
	a.unswept = 0
	return nil
}

// unneeded returns the objects that the next catalog does not need, except for the current catalog.
func (a *archiver) unneeded(ctx context.Context, next *Catalog) (names []string, err error) {
	runs := slices.Concat(next.Runs, next.Retired)
	tables, err := a.Archive.soundTables(ctx, next, runs)
	if err != nil {
		return nil, err
	}
	isNeeded := map[string]bool{next.Waiting: true, next.Snapshot: true, next.Snapshot + copySuffix: true}
	for _, r := range runs {
		isNeeded[r.Manifest] = true
	}
	for _, t := range tables {
		for _, f := range t.files {
			isNeeded[f.Name] = true
		}
	}
	objects, err := a.Archive.list(ctx, dirData)
	if err != nil {
		return nil, err
	}
	knowsAllFiles := len(tables) == len(runs)
	for _, object := range objects {
		if term, isOwn := termOf(object.Name); isOwn && term <= a.term && knowsAllFiles && !isNeeded[object.Name] && !next.hasFault(object.Name) {
			names = append(names, object.Name)
		}
	}
	catalogs, err := a.Archive.listCatalogs(ctx)
	for _, name := range catalogs {
		if name.number < a.catalog.Number {
			names = append(names, name.String(), name.String()+copySuffix)
		}
	}
	return names, err
}
