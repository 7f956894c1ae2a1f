package scrub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// compactionsMax is how often a purge compacts a span before it gives up. Two are usually enough: the first may only move a table.
const compactionsMax = 20

// purgeTables compacts the spans until their entries from before the oldest snapshot are all current. These are all in tables.
func (d *Database) purgeTables(ctx context.Context, spans []Span) error {
	for range compactionsMax {
		var stale []Span
		now := d.oldestSnapshot()
		for _, span := range spans {
			isClean, err := d.isClean(ctx, span, now)
			if err != nil {
				return err
			} else if !isClean {
				stale = append(stale, span)
			}
		}
		if d.oldestSnapshot() != now { // it has not protected the entries to the end
			continue
		}
		if spans = stale; len(spans) == 0 {
			return nil
		}
		if err := d.compact(ctx, spans); err != nil {
			return err
		}
	}
	return fmt.Errorf("they have deleted values after %d compactions", compactionsMax)
}

// compact rewrites all tables of the spans. Pebble leaves a table of the last level alone unless one above overlaps it: the values at
// both ends of a span see to that.
func (d *Database) compact(ctx context.Context, spans []Span) error {
	batch := d.db.NewBatch()
	var err error
	for _, span := range spans {
		err = errors.Join(err, batch.Set(span.Before, nil, nil), batch.Set(span.After, nil, nil))
	}
	err = errors.Join(err, batch.Commit(pebble.Sync), batch.Close(), d.failure.Err())
	for _, span := range spans {
		if err == nil {
			err = d.db.Compact(ctx, span.Before, span.After, false)
		}
	}
	return err
}

// table is a table of a database.
type table struct {
	file
	level     int // each table of level 0 has a negative one of its own
	points    sstable.IterTransforms
	deletions sstable.FragmentIterTransforms
}

// isClean reports whether the span's entries from before now are all current. They are if they are in one level, and none of them is a
// deletion or has the key of another.
func (d *Database) isClean(ctx context.Context, span Span, now pebble.SeqNum) (isClean bool, err error) {
	tables, user, err := d.tablesOf(span, now)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, user.Close()) }()
	var levels []int
	for _, t := range tables {
		found, err := d.survey(ctx, t, span, now)
		if err != nil {
			return false, err
		}
		if found.hasEntries && !slices.Contains(levels, t.level) {
			levels = append(levels, t.level)
		}
		if found.hasStale || len(levels) > 1 {
			return false, nil
		}
	}
	return true, nil
}

// tablesOf returns the tables that may have entries of a span from before now. They exist until user is closed.
func (d *Database) tablesOf(span Span, now pebble.SeqNum) (tables []table, user *pebble.Iterator, err error) {
	for {
		version := d.db.DebugCurrentVersion()
		if user, err = d.db.NewIter(nil); err != nil {
			return nil, nil, err
		}
		if version != d.db.DebugCurrentVersion() {
			if err := user.Close(); err != nil {
				return nil, nil, err
			}
			continue
		}
		for level := range version.Levels {
			for t := range version.Levels[level].All() {
				if t.Virtual { // its file has more than it shows. No option that Stead sets leads to one
					return nil, nil, errors.Join(fmt.Errorf("table %s is virtual", t.TableNum), user.Close())
				}
				if t.SmallestSeqNum < now && bytes.Compare(t.Smallest().UserKey, span.After) < 0 && bytes.Compare(t.Largest().UserKey, span.Before) > 0 {
					found := table{file{uint64(t.TableBacking.DiskFileNum), tableSuffix}, level, t.IterTransforms(), t.FragmentIterTransforms()}
					if level == 0 {
						found.level = -1 - len(tables)
					}
					tables = append(tables, found)
				}
			}
		}
		return tables, user, nil
	}
}

// finding says what a table has of a span from before a purge.
type finding struct {
	hasEntries bool
	hasStale   bool // deletions, or several entries of a key
}

func (d *Database) survey(ctx context.Context, t table, span Span, now pebble.SeqNum) (found finding, err error) {
	opened, err := d.fs.Open(d.fs.PathJoin(d.dir, t.name()))
	if err != nil {
		return found, err
	}
	readable, err := sstable.NewSimpleReadable(opened)
	if err != nil {
		return found, errors.Join(err, opened.Close())
	}
	reader, err := sstable.NewReader(ctx, readable, d.reading)
	if err != nil {
		return found, errors.Join(err, readable.Close())
	}
	defer reader.Close()
	if found.hasStale, err = deletesRange(ctx, reader, t, span, now); found.hasStale || err != nil {
		return found, err
	}
	from := append(slices.Clone(span.Before), 0)
	entries, err := reader.NewIter(t.points, from, span.After, sstable.DebugHandlesBlobContext)
	if err != nil {
		return found, err
	}
	var last []byte
	for entry := entries.SeekGE(from, 0); entry != nil && !found.hasStale && ctx.Err() == nil; entry = entries.Next() {
		if kind := entry.Kind(); entry.SeqNum() < now {
			isValue := kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindSetWithDelete || kind == pebble.InternalKeyKindMerge
			found = finding{hasEntries: true, hasStale: !isValue || bytes.Equal(entry.K.UserKey, last)}
			last = append(last[:0], entry.K.UserKey...)
		}
	}
	return found, errors.Join(ctx.Err(), entries.Error(), entries.Close())
}

// deletesRange reports whether a table has the deletion of a range in the span, from before now.
func deletesRange(ctx context.Context, reader *sstable.Reader, t table, span Span, now pebble.SeqNum) (bool, error) {
	ranges, err := reader.NewRawRangeDelIter(ctx, t.deletions, sstable.NoReadEnv)
	if err != nil || ranges == nil {
		return false, err
	}
	defer ranges.Close()
	deleted, err := ranges.SeekGE(span.Before)
	for ; err == nil && deleted != nil && bytes.Compare(deleted.Start, span.After) < 0; deleted, err = ranges.Next() {
		if !deleted.Empty() && deleted.SmallestSeqNum() < now {
			return true, nil
		}
	}
	return false, err
}
