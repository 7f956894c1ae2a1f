package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// expiries is how often history expires in one retention. Each time, the base is written again.
const expiries = 4

// expire folds the runs that have expired into a base, if that is due. The base has one image of each key that had state then.
func (a *archiver) expire(ctx context.Context) (did bool, err error) {
	c, now := a.current(), a.clock.read()
	keep := time.Duration(c.Settings.Keep)
	horizon := now.Add(-keep)
	old := c.expiredRuns(horizon)
	isDue := func(r run) bool { return !r.IsSettled && r.Time.Before(horizon.Add(-keep/expiries)) }
	if !slices.ContainsFunc(old, isDue) {
		return false, nil
	}
	e := &expiry{archiver: a, horizon: horizon, settled: horizon, writer: &tableWriter{archive: a.Archive, term: a.term}, isSettled: true}
	for _, r := range c.Runs[len(old):] {
		if !r.Oldest.IsZero() && r.Oldest.Before(e.settled) {
			e.settled = r.Oldest
		}
	}
	e.settled = e.settled.Add(-keep / expiries / 2)
	if e.reader, err = a.readExpired(ctx, c, old, horizon); e.reader == nil {
		return false, err
	}
	runs, err := e.run(ctx)
	if err != nil {
		return false, err
	}
	return true, a.update(ctx, func(next *Catalog) {
		next.replaceRuns(old, runs, now)
		next.forget(e.reader.catalog, horizon)
		if delete(next.Faults, faultFolding); e.failure != nil {
			next.Faults[faultFolding] = fault{Since: now, Text: faultText(e.failure)}
		}
	})
}

// expiredRuns returns the runs whose items have all arrived before the horizon.
func (c *Catalog) expiredRuns(horizon time.Time) []run {
	count := 0
	for count < len(c.Runs) && !c.Runs[count].Time.After(horizon) {
		count++
	}
	return c.Runs[:count]
}

// readExpired returns a reader of the runs that have expired, with the lines that are still needed. It is nil while one of these lines is
// damaged: the files that are left may be of use.
func (a *archiver) readExpired(ctx context.Context, c *Catalog, old []run, horizon time.Time) (*Reader, error) {
	c = c.clone()
	hasDamaged := slices.ContainsFunc(old, func(r run) bool { return r.IsDamaged })
	for slot, ls := range c.Lines {
		if c.Lines[slot] = ls.since(horizon); hasDamaged && slices.ContainsFunc(c.Lines[slot], func(l Line) bool { return l.IsDamaged }) {
			return nil, nil
		}
	}
	tables, err := a.Archive.soundTables(ctx, c, old)
	if err != nil {
		return nil, err
	}
	return &Reader{catalog: c, scanner: scanner{tables: tables, cache: new(blockCache), ahead: aheadSize}}, nil
}

// soundTables returns the tables of runs without what the catalog knows to be unusable.
func (a *Archive) soundTables(ctx context.Context, c *Catalog, runs []run) ([]table, error) {
	tables, err := a.tables(ctx, slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return c.hasFault(r.Manifest) }))
	for i := range tables {
		tables[i].files = slices.DeleteFunc(tables[i].files, func(f file) bool { return c.hasFault(f.Name) })
	}
	return tables, err
}

func (c *Catalog) hasFault(name string) bool {
	_, has := c.Faults[name]
	return has
}

// forget removes what has expired from the catalog. kept has the lines that an expiry has kept.
func (c *Catalog) forget(kept *Catalog, horizon time.Time) {
	if horizon.After(c.Horizon) {
		c.Horizon = horizon
	}
	for slot, ls := range kept.Lines {
		if len(ls) > 0 {
			c.Lines[slot] = slices.DeleteFunc(slices.Clone(c.Lines[slot]), func(l Line) bool { return l.ID.Compare(ls[0].ID) < 0 })
		}
	}
	maps.DeleteFunc(c.Erasures, func(_ string, e erasure) bool { return e.Time.Before(horizon) })
	if !slices.ContainsFunc(c.Runs, func(r run) bool { return r.IsDamaged }) {
		maps.DeleteFunc(c.Faults, func(name string, _ fault) bool { return !strings.HasPrefix(name, dirIn) })
	}
}
