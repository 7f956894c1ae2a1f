package blob

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// A sweep frees bytes to which nothing points. Its user finds the pointers that are left, syncs the database, calls AwaitReaders, and then
// Remove or Reduce.
const (
	// sweepDelay is the least time from Schedule to the sweep. It is at least sweepRest times what the last one took, up to sweepDelayMax.
	sweepDelay    = 2 * time.Second
	sweepDelayMax = time.Minute
	sweepRest     = 20
	// readersPause is the time between two looks at the readers that a sweep waits for.
	readersPause = 20 * time.Millisecond

	unfinishedSuffix = ".tmp"
)

// Sweeper runs sweeps, one at a time.
type Sweeper struct {
	turn    chan struct{} // has one while a sweep runs
	wanted  chan struct{} // has one after Schedule
	cancel  context.CancelFunc
	running sync.WaitGroup
	readers readers
}

// Start has sweep called some time after each Schedule. Its error fails the database.
func (s *Sweeper) Start(failure *sticky.Error, sweep func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	s.turn, s.wanted, s.cancel = make(chan struct{}, 1), make(chan struct{}, 1), cancel
	s.running.Go(func() {
		for delay := sweepDelay; receive(ctx, s.wanted) && receive(ctx, time.After(delay)) && failure.Err() == nil; {
			began := time.Now()
			if err := s.Sweep(ctx, sweep); err != nil && ctx.Err() == nil {
				failure.Set(fmt.Errorf("cannot free disk space: %w", err))
			}
			delay = min(max(sweepDelay, sweepRest*time.Since(began)), sweepDelayMax)
		}
	})
}

func receive[T any](ctx context.Context, from <-chan T) bool {
	select {
	case <-from:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *Sweeper) stop() {
	if s.cancel != nil {
		s.cancel()
		s.running.Wait()
	}
}

// Schedule says that pointers may be gone.
func (s *Sweeper) Schedule() {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
}

// Sweep calls sweep as soon as no other one runs.
func (s *Sweeper) Sweep(ctx context.Context, sweep func(context.Context) error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return sweep(ctx)
	case <-ctx.Done():
		return errReading(ctx)
	}
}

func errReading(ctx context.Context) error {
	return fmt.Errorf("a copy, backup or query still reads an earlier state: %w", ctx.Err())
}

// Reading counts the readers that have begun between two sweeps.
type Reading struct{ shared sync.RWMutex }

type readers struct {
	current atomic.Pointer[Reading]
	earlier []*Reading // the turn guards it
}

// BeginReading is called before a reader gets pointers from the database. They stay valid until it calls End. It never waits.
func (s *Sweeper) BeginReading() *Reading {
	for {
		if r := s.readers.current.Load(); r.shared.TryRLock() {
			return r
		}
	}
}

// End ends a reader. r may be nil.
func (r *Reading) End() {
	if r != nil {
		r.shared.RUnlock()
	}
}

// AwaitReaders waits, in a sweep, for the readers that have begun before the call.
func (s *Sweeper) AwaitReaders(ctx context.Context) error {
	r := &s.readers
	for r.earlier = append(r.earlier, r.current.Swap(new(Reading))); len(r.earlier) > 0; {
		if r.earlier[0].shared.TryLock() {
			r.earlier = r.earlier[1:]
		} else if !receive(ctx, time.After(readersPause)) {
			return errReading(ctx)
		}
	}
	return nil
}

// Remove removes a file. That is durable after the next Sync.
func (d *Dir) Remove(name Name) error {
	defer d.open.forgetAll()
	if err := d.fs.Remove(d.Path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Reduce replaces a file by one that has holes except for the bytes of some pointers. That is durable after the next Sync.
func (d *Dir) Reduce(pointers []Pointer) error {
	defer d.open.forgetAll()
	path := d.Path(pointers[0].File)
	err := d.create(path+unfinishedSuffix, func(file scrub.File) error {
		return d.each(pointers, func(int) error { return nil }, func(p Pointer, stored []byte) error {
			_, err := file.WriteAt(stored, int64(p.Offset))
			return err
		})
	})
	if err != nil {
		return err
	}
	return d.fs.Rename(path+unfinishedSuffix, path)
}

// Names returns the names of all files.
func (d *Dir) Names() (names []Name, err error) {
	all, err := d.fs.List(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, text := range all {
		if raw, err := hex.DecodeString(text); err == nil && len(raw) == len(Name{}) {
			names = append(names, Name(raw))
		}
	}
	return names, err
}

// Tidy removes, at a start, the files to which the database does not point: a crash has left them. If the database was damaged, it may
// have lost their pointers, so they go to its damaged files. damageOf is the database's method Damage.
func (d *Dir) Tidy(damageOf func() (kept string, cause error), unused []Name) error {
	defer d.open.forgetAll()
	all, _ := d.fs.List(d.path) // Names has returned the error
	var err error
	for _, name := range all {
		if strings.HasSuffix(name, unfinishedSuffix) {
			err = errors.Join(err, d.fs.Remove(d.fs.PathJoin(d.path, name)))
		}
	}
	kept, damage := damageOf()
	_, missing := d.fs.Stat(kept)
	for _, name := range unused {
		if path := d.Path(name); damage != nil || missing == nil {
			err = errors.Join(err, d.fs.MkdirAll(kept, 0o700), d.fs.Rename(path, d.fs.PathJoin(kept, d.fs.PathBase(path))))
		} else {
			err = errors.Join(err, d.Remove(name))
		}
	}
	if err != nil || len(all) == 0 {
		return err
	}
	return d.Sync()
}
