package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble keeps deleted and overwritten bytes in four places, which a purge clears in this order:
//
//  1. Write-ahead logs, also those that it keeps to use them again (purgelogs.go).
//  2. Tables, until a compaction meets the value with its deletion while no older snapshot is open (purgetables.go).
//  3. Files of large values, until they are rewritten (purgevalues.go).
//  4. Files that it no longer needs, while an iterator uses them or they wait for their removal.
//
// No step trusts that Pebble has done what it was asked for: each ends when the files show it. The manifest is out of reach. It has no
// values, but the first and last key of former tables.

// purgePause is the time between two looks at what a purge waits for.
const purgePause = 10 * time.Millisecond

// Span is the keys between Before and After, without these two. A purge stores empty values under them, which readers must ignore.
type Span struct{ Before, After []byte }

// Purger removes deleted bytes from the files of a database.
type Purger struct {
	logs   *logFiles
	values *valueRewrites
	turn   chan struct{} // has one while a purge runs

	mu      sync.Mutex
	waiting []*purgeRequest
}

type purgeRequest struct {
	Span
	isDone bool // the turn guards it
}

// NewPurger changes the options with which a database is about to be opened. They must have a file system and a listener. It sets
// largeValues as their policy.
func NewPurger(options *pebble.Options, largeValues pebble.ValueSeparationPolicy) *Purger {
	p := &Purger{logs: &logFiles{FS: options.FS}, values: newValueRewrites(largeValues), turn: make(chan struct{}, 1)}
	options.FS = p.logs
	options.Experimental.ValueSeparationPolicy = p.values.policy
	options.EventListener.BlobFileRewriteEnd = p.values.ended
	return p
}

// Purge returns when no file of the database has a value of the span that was deleted or overwritten before the call. It waits for all
// snapshots and iterators that are open. Concurrent calls share their work.
func (p *Purger) Purge(ctx context.Context, d *Database, span Span) error {
	own := &purgeRequest{Span: span}
	p.mu.Lock()
	p.waiting = append(p.waiting, own)
	p.mu.Unlock()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if own.isDone {
		return nil
	}
	p.mu.Lock()
	requests := append(p.waiting, own) // a purge that has failed may have taken it
	p.waiting = nil
	p.mu.Unlock()
	var spans []Span
	for _, r := range requests {
		spans = append(spans, r.Span)
	}
	slices.SortFunc(spans, func(a, b Span) int { return slices.Compare(a.Before, b.Before) })
	err := p.purge(ctx, d, slices.CompactFunc(spans, func(a, b Span) bool { return slices.Equal(a.Before, b.Before) }))
	for _, r := range requests {
		r.isDone = err == nil
	}
	return err
}

func (p *Purger) purge(ctx context.Context, d *Database, spans []Span) error {
	if err := d.failure.Err(); err != nil {
		return err
	}
	now, err := d.nextSeqNum()
	if err != nil {
		return err
	}
	if err := p.purgeEntries(ctx, d, spans, now); err != nil {
		return err
	}
	if err := p.values.purge(ctx, d); err != nil {
		return fmt.Errorf("cannot rewrite the files of large values: %w", err)
	}
	if err := d.awaitRemovals(ctx); err != nil {
		return fmt.Errorf("cannot remove files that a reader still uses: %w", err)
	}
	return nil
}

// purgeEntries clears logs and tables. Without its snapshot, a later write could replace a deletion and hide that the value below is stale.
func (p *Purger) purgeEntries(ctx context.Context, d *Database, spans []Span, now pebble.SeqNum) error {
	defer d.db.NewSnapshot().Close()
	if err := p.logs.purge(ctx, d); err != nil {
		return fmt.Errorf("cannot remove the write-ahead logs: %w", err)
	}
	if err := d.await(ctx, func() (bool, error) { return d.oldestSnapshot() >= now, nil }); err != nil {
		return fmt.Errorf("a copy, backup or query still reads an earlier state: %w", err)
	}
	if err := d.purgeTables(ctx, spans); err != nil {
		return fmt.Errorf("cannot rewrite the tables: %w", err)
	}
	return nil
}

func (d *Database) oldestSnapshot() pebble.SeqNum { return d.db.Metrics().Snapshots.EarliestSeqNum }

// nextSeqNum returns a number above those of all writes so far. It syncs them, and so fails if the disk accepts no writes: a flush would
// end the process then.
func (d *Database) nextSeqNum() (pebble.SeqNum, error) {
	batch := d.db.NewBatch()
	if err := errors.Join(batch.LogData(nil, nil), batch.Commit(pebble.Sync), d.failure.Err()); err != nil {
		return 0, errors.Join(err, batch.Close())
	}
	return batch.SeqNum(), batch.Close()
}

// awaitRemovals waits until each file that is there now is either in use or gone, and makes the removals durable. Files that Pebble is
// writing come into use. They are made from those in use, or from new writes.
func (d *Database) awaitRemovals(ctx context.Context) error {
	left, err := d.named(tableSuffix, blobSuffix, ".dbtmp")
	if err != nil {
		return err
	}
	err = d.await(ctx, func() (bool, error) {
		used, usedErr := d.files()
		present, err := d.named(tableSuffix, blobSuffix, ".dbtmp")
		for _, f := range used {
			delete(left, f.name())
		}
		for name := range left {
			if err == nil && !present[name] {
				delete(left, name)
			}
		}
		return len(left) == 0, errors.Join(usedErr, err)
	})
	if err != nil {
		return err
	}
	return d.syncDir()
}

// named returns the names of the files in the directory that have one of the suffixes.
func (d *Database) named(suffixes ...string) (map[string]bool, error) {
	names, err := d.fs.List(d.dir)
	found := make(map[string]bool)
	for _, name := range names {
		if slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			found[name] = true
		}
	}
	return found, err
}

// await calls isDone until it returns true or an error.
func (d *Database) await(ctx context.Context, isDone func() (bool, error)) error {
	const pauseMax = time.Second
	for pause := purgePause; ; pause = min(pause+pause/4, pauseMax) {
		if done, err := isDone(); done || err != nil {
			return err
		}
		select {
		case <-time.After(pause):
		case <-d.failure.Failed():
			return d.failure.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
