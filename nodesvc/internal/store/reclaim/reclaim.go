// Package reclaim frees the disk space of what was deleted from a Pebble database. Pebble by itself flushes deletions only when a
// memtable is full, and compacts only when much more is written.
//
// Its invariant: a compaction writes at most GarbageShare-1 times as many bytes as it frees. It goes by Pebble's estimate, which leaves
// out values that were deleted while they were in level 0. Those, at most three memtables, wait for further writes.
package reclaim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// delayDefault is how long deletions stay in memory, and how long Pebble then has to compact by itself.
const delayDefault = 10 * time.Second

// rewriteShare is the part of the separately stored values that may be deleted before Reclaimer has Pebble rewrite their files.
const rewriteShare = 0.3

// Config configures a Reclaimer.
type Config struct {
	// Sync returns an error if the disk accepts no writes. Then Flush is not called: Pebble would end the process.
	Sync    func() error
	Flush   func() (flushed <-chan struct{}, err error)
	Compact func(context.Context) error
	Usage   func() Usage
	Failure *sticky.Error // set if the database cannot be flushed or compacted
	Name    string        // of the database, in messages
	// GarbageShare: the database is compacted if at least 1/GarbageShare of it is deleted.
	GarbageShare uint64
	// RewriteAge is the RewriteMinimumAge of the database's pebble.ValueSeparationPolicy.
	RewriteAge time.Duration
}

// Usage says what a database has on disk, in bytes. Tables have keys and small values; large values are stored separately.
type Usage struct {
	Tables, TablesDeleted uint64
	Values, ValuesDeleted uint64
}

// Reclaimer frees disk space some time after Deleted was called, and after the start.
type Reclaimer struct {
	Config
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	delay   time.Duration
	timer   *time.Timer // calls run; nil: nothing is to be done
	due     time.Time   // when timer does
	running sync.WaitGroup
}

// New returns a Reclaimer. The database must stay open until Close.
func New(config Config) *Reclaimer {
	r := &Reclaimer{Config: config, delay: delayDefault}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.Deleted()
	return r
}

// Deleted is called after something was deleted.
func (r *Reclaimer) Deleted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runAfter(r.delay)
}

// SetDelay replaces the delay of 10 s, in tests.
func (r *Reclaimer) SetDelay(delay time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay = delay
	r.runAfter(delay)
}

// runAfter has run called after a delay, unless it will be called before that.
func (r *Reclaimer) runAfter(delay time.Duration) {
	due := time.Now().Add(delay)
	if r.ctx.Err() != nil || r.timer != nil && !due.Before(r.due) {
		return
	}
	if r.timer != nil {
		r.timer.Stop()
	}
	r.timer, r.due = time.AfterFunc(delay, r.run), due
}

func (r *Reclaimer) run() {
	r.mu.Lock()
	if r.ctx.Err() != nil {
		r.mu.Unlock()
		return
	}
	r.timer = nil
	r.running.Add(1)
	delay := r.delay
	r.mu.Unlock()
	defer r.running.Done()
	if err := r.reclaim(delay); err != nil && r.ctx.Err() == nil {
		r.Failure.Set(fmt.Errorf("cannot free disk space of %s: %w", r.Name, err))
	}
}

// Close returns when the database is no longer used.
func (r *Reclaimer) Close() {
	r.mu.Lock()
	r.cancel()
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	r.running.Wait()
}

// reclaim flushes the database, and compacts it if Pebble has not freed most of the space by itself.
func (r *Reclaimer) reclaim(delay time.Duration) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // Pebble reports some failed writes by a panic
			err = fmt.Errorf("%v", cause)
		}
	}()
	if r.Failure.Err() != nil {
		return nil
	}
	if err := r.Sync(); err != nil || r.Failure.Err() != nil {
		return err
	}
	flushed, err := r.Flush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-r.ctx.Done():
		return nil
	}
	select {
	case <-time.After(delay): // Pebble compacts, and estimates how much is deleted
	case <-r.ctx.Done():
		return nil
	}
	if now := r.Usage(); now.TablesDeleted > 0 && now.TablesDeleted*r.GarbageShare >= now.Tables {
		if err := r.Compact(r.ctx); err != nil {
			return err
		}
	}
	// Pebble rewrites files of values when they are old enough, but only looks for them after it has flushed something.
	if now := r.Usage(); float64(now.ValuesDeleted) > rewriteShare*float64(now.Values) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.runAfter(r.RewriteAge)
	}
	return nil
}
