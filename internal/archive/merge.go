package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// mergeCount is how many runs of a level are merged.
	mergeCount = 10
	// windows is into how many parts the retention is divided. The runs of each part become one.
	windows = 16
)

// merge merges some runs, if that is due.
func (a *archiver) merge(ctx context.Context) (did bool, err error) {
	c := a.current()
	old := c.dueMerge(a.clock.read())
	if old == nil {
		return false, nil
	}
	tables, err := a.Archive.tables(ctx, old)
	if err != nil {
		return false, err
	}
	merged := old[len(old)-1]
	for _, r := range old {
		if merged.Level = max(merged.Level, r.Level+1); !r.Oldest.IsZero() && (merged.Oldest.IsZero() || r.Oldest.Before(merged.Oldest)) {
			merged.Oldest = r.Oldest
		}
	}
	w := &tableWriter{archive: a.Archive, term: a.term}
	if err := copyItems(ctx, w, c, tables); err != nil {
		return false, err
	}
	runs, err := w.finish(ctx, merged)
	if err != nil {
		return false, err
	}
	return true, a.update(ctx, func(next *Catalog) { next.replaceRuns(old, runs, a.clock.read()) })
}

// dueMerge returns the runs to merge next, or nil: all of a window that has passed, or enough of one level.
func (c *Catalog) dueMerge(now time.Time) []run {
	window := max(time.Duration(c.Settings.Keep)/windows, time.Millisecond)
	for rest := c.Runs; len(rest) > 0; {
		first, isOver := rest[0], !rest[0].Time.Truncate(window).Equal(now.Truncate(window))
		count := slices.IndexFunc(rest, func(r run) bool {
			return r.IsBase || r.IsDamaged || !r.Time.Truncate(window).Equal(first.Time.Truncate(window)) || !isOver && r.Level != first.Level
		})
		if count < 0 {
			count = len(rest)
		}
		if count >= mergeCount || isOver && count > 1 {
			return rest[:min(count, 4*mergeCount)]
		}
		rest = rest[max(1, count):]
	}
	return nil
}

// rewrite writes those files of a run again for which isDue returns true. It gets a table with that one file. The run gets a new manifest
// if there is such a file, or with isForced. What the catalog knows to be unusable stays.
func (a *archiver) rewrite(ctx context.Context, r run, isForced bool, isDue func([]table) (bool, error)) (did bool, err error) {
	c := a.current()
	if c.hasFault(r.Manifest) {
		return false, nil
	}
	tables, err := a.Archive.tables(ctx, []run{r})
	if err != nil {
		return false, err
	}
	w, did := &tableWriter{archive: a.Archive, term: a.term}, isForced
	for _, f := range tables[0].files {
		one, is := []table{{a.Archive, []file{f}}}, false
		if !c.hasFault(f.Name) {
			is, err = isDue(one)
		}
		if err == nil && is {
			did, err = true, copyItems(ctx, w, c, one)
		}
		if err = errors.Join(err, w.endFile(ctx)); err != nil {
			return false, err
		} else if !is {
			w.files = append(w.files, f)
		}
	}
	if !did {
		return false, nil
	}
	runs, err := w.finish(ctx, r)
	if err != nil {
		return false, err
	}
	return true, a.update(ctx, func(next *Catalog) { next.replaceRuns([]run{r}, runs, a.clock.read()) })
}

// copyItems writes the items of tables that a catalog still needs.
func copyItems(ctx context.Context, w *tableWriter, c *Catalog, tables []table) error {
	for it, err := range (scanner{tables: tables, cache: new(blockCache)}).scan(ctx, span{}) {
		if err == nil && c.needs(placeOf(it.id)) {
			err = w.add(ctx, it)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Catalog) needs(at place) bool {
	return c.Lines[at.slot].find(at.line) != nil && !c.isErased(at)
}

// noteDamage records that a file or manifest of a run is unusable, if err says so. It returns any other error.
//
// The run is no longer merged. Primaries begin new lines for its slots, and it goes when their old ones have expired.
func (a *archiver) noteDamage(ctx context.Context, err error) error {
	unusable, is := errors.AsType[*ObjectError](err)
	if !is {
		return err
	}
	c, name := a.current(), strings.TrimPrefix(unusable.Name, a.Archive.path(""))
	if _, isKnown := c.Faults[name]; isKnown {
		return err
	}
	for _, r := range c.Runs {
		tables, readErr := a.Archive.tables(ctx, []run{r})
		from, to := api.Slot(0), api.Slot(len(c.Lines)-1)
		if i := slices.IndexFunc(tables[0].files, func(f file) bool { return f.Name == name }); readErr == nil && i >= 0 {
			from, to = tables[0].files[i].slots()
		} else if r.Manifest != name {
			continue
		}
		a.Logger.Error("the archive has lost an object; its slots are uploaded again", "error", unusable)
		return a.update(ctx, func(next *Catalog) { next.markDamaged(r, from, to, name, faultOf(unusable, a.clock.read())) })
	}
	return err
}

func (f file) slots() (from, to api.Slot) { return placeOf(f.First).slot, placeOf(f.Last).slot }

func (c *Catalog) markDamaged(r run, from, to api.Slot, name string, f fault) {
	c.Faults[name] = f
	c.Runs[slices.IndexFunc(c.Runs, func(other run) bool { return other.Manifest == r.Manifest })].IsDamaged = true
	for slot := int(from); slot <= int(to); slot++ {
		c.Lines[slot] = slices.Clone(c.Lines[slot])
		for i := range c.Lines[slot] {
			c.Lines[slot][i].IsDamaged = true
		}
	}
}
