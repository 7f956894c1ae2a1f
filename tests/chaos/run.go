//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/testkit/history"
)

// Errors of Run.
var (
	// ErrViolation means that the cluster broke a guarantee.
	ErrViolation = errors.New("violation")
	// ErrTooLittle means that too little happened for the run to be useful.
	ErrTooLittle = errors.New("too little happened")
)

// progressInterval is how often the run logs its progress, saves its tally, and checks keys that are no longer used.
const progressInterval = 10 * time.Second

// experiment is a running experiment.
type experiment struct {
	config   Config
	log      *log.Logger
	counts   *counts
	recorder *history.Recorder
	cluster  *Cluster
	observer *observer
	mover    *mover
	load     *load
	alarms   *alarmLoad
	operator *operator // nil unless the run has one
	checked  int       // number of keys that have been checked

	bucket bucket.Bucket // nil until the archive is read

	mu     sync.Mutex
	places map[string]string // nodes by the key that they have served last, after the faults
}

// Run runs an experiment, or continues the one in its directory. Its errors wrap those above, if the cluster is at
// fault.
func Run(ctx context.Context, config Config, logger *log.Logger) (err error) {
	if err := os.MkdirAll(config.Dir, 0o700); err != nil {
		return fmt.Errorf("cannot make directory of run: %w", err)
	}
	lock, err := durable.LockDir(config.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Unlock()) }()
	e := &experiment{config: config, log: logger, places: make(map[string]string)}
	if err := e.begin(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := e.awaitCluster(ctx); err != nil {
		return err
	}
	if err := e.enableArchive(ctx); err != nil {
		return err
	}
	if err := e.runFaults(ctx); err != nil {
		return err
	}
	if err := e.checkFinalState(ctx); err != nil {
		return err
	}
	e.counts.do(func(t *Tally) { t.Finished = true })
	if reasons := e.counts.snapshot().TooLittle(config.Time, config.Moves); len(reasons) > 0 {
		return fmt.Errorf("%w: %s", ErrTooLittle, strings.Join(reasons, "; "))
	}
	return nil
}

func (e *experiment) tallyPath() string { return filepath.Join(e.config.Dir, "tally.json") }

// begin loads the tally and journal of an interrupted run, and starts the cluster.
func (e *experiment) begin() error {
	tally, found, err := LoadTally(e.tallyPath())
	switch {
	case err != nil:
		return err
	case !found:
		tally = NewTally(e.config.Seed, e.config.State, e.config.Service, e.config.Replicas)
		tally.Archive.On = e.config.Archive
	case tally.Archive.On != e.config.Archive:
		return fmt.Errorf("the run in %s has another CHAOS_ARCHIVE", e.config.Dir)
	case tally.Finished:
		return fmt.Errorf("the run in %s has finished; remove the directory to start another", e.config.Dir)
	case tally.Service != e.config.Service || tally.State != e.config.State || tally.Replicas != e.config.Replicas:
		return fmt.Errorf("the run in %s has service %s, state %s and %d replicas", e.config.Dir, tally.Service, tally.State, tally.Replicas)
	default:
		e.config.Seed = tally.Seed
		tally.Resumed++
	}
	e.counts = &counts{tally: tally, before: tally.Acks}
	e.log.Printf("seed %d, service %s, state %s, %d replicas, directory %s", e.config.Seed, e.config.Service, e.config.State, e.config.Replicas, e.config.Dir)
	if e.recorder, err = history.Open(filepath.Join(e.config.Dir, "journal"), lanes); err != nil {
		return err
	}
	if e.cluster, err = OpenCluster(e.config, e.log, e.counts); err != nil {
		return errors.Join(err, e.recorder.Close())
	}
	e.observer = newObserver(e.cluster, e.counts)
	e.mover, e.load = newMover(e.cluster, e.observer, e.counts), newLoad(e.cluster, e.recorder, e.counts)
	e.alarms = newAlarmLoad(e)
	if tally.hasOperator() {
		e.operator = newOperator(e)
	}
	return nil
}

func (e *experiment) close() error {
	err := errors.Join(e.recorder.Close(), e.cluster.Close(), e.counts.snapshot().Save(e.tallyPath()))
	e.log.Printf("counts:\n%s", e.counts.snapshot().Table())
	return err
}

func (e *experiment) awaitCluster(ctx context.Context) error {
	if err := e.cluster.awaitReady(ctx, e.cluster.fleet.All()...); err != nil {
		return err
	}
	return e.mover.undrainAll(ctx)
}

// runFaults runs load, faults and moves until the run is over.
func (e *experiment) runFaults(whole context.Context) error {
	whole, fail := context.WithCancelCause(whole)
	defer fail(nil)
	var all sync.WaitGroup
	defer all.Wait()
	background, end := context.WithCancel(whole)
	defer end()
	all.Go(func() { e.observer.run(background) })
	if err := e.observer.awaitSteady(whole, e.observer.missingReplicas); err != nil {
		return err
	}
	control, err := newControlLoad(whole, e.cluster, e.counts, fail)
	if err != nil {
		return err
	}
	all.Go(func() { control.run(background) })
	all.Go(func() { e.load.run(background) })
	all.Go(func() { e.monitor(background, fail) })
	if e.config.hasAlarms() {
		all.Go(func() { e.alarms.run(background) })
	}
	if e.config.Moves {
		all.Go(func() { e.mover.run(background) })
	}
	if e.config.Archive {
		all.Go(func() { e.breakBucket(background) })
	}
	if e.operator != nil {
		all.Go(func() { e.operator.run(background, fail) })
	}
	delayer := newDelayer(e)
	all.Go(func() {
		if err := delayer.run(background); err != nil {
			fail(err)
		}
	})
	nemesis := &nemesis{cluster: e.cluster, observer: e.observer, control: control, counts: e.counts}
	nemesis.schedule = NewSchedule(e.config.Seed, e.cluster.fleet, e.config.Service)
	for range e.counts.snapshot().Injected {
		nemesis.schedule.Next()
	}
	err = nemesis.run(whole, e.config.Time)
	if whole.Err() != nil {
		return context.Cause(whole)
	}
	return err
}

// monitor counts the seconds, logs the progress, and ends the run at the first violation.
func (e *experiment) monitor(ctx context.Context, fail context.CancelCauseFunc) {
	second, progress := time.NewTicker(time.Second), time.NewTicker(progressInterval)
	defer second.Stop()
	defer progress.Stop()
	var freeing sync.WaitGroup
	defer freeing.Wait()
	for {
		select {
		case <-second.C:
			e.counts.endSecond()
			e.counts.do(func(t *Tally) { t.Elapsed += time.Second })
		case <-progress.C:
			retired, err := e.progress()
			if err != nil {
				fail(err)
				return
			}
			if e.config.Service.hasSidecars() {
				freeing.Go(func() { e.freeBallast(ctx, retired) })
			}
		case invalid := <-e.load.invalid:
			fail(fmt.Errorf("%w: %s", ErrViolation, invalid))
			return
		case <-ctx.Done():
			return
		}
	}
}

// progress returns the keys that are no longer used since its last call.
func (e *experiment) progress() (retired []string, err error) {
	t := e.counts.snapshot()
	e.log.Printf("%v of %v: %d acknowledged, %d faults, %d more needed, %d slots moved, %d promoted, %d keys",
		t.Elapsed, e.config.Time, t.Acks, t.Injected, t.missingFaults(e.config.Time), t.Moves, t.Promoted, len(e.recorder.Keys()))
	names, next := e.recorder.Retired(e.checked)
	e.checked = next
	return names, errors.Join(e.recorder.Flush(), t.Save(e.tallyPath()), e.check(names))
}

// check checks the histories of keys, and saves the first one with a violation.
func (e *experiment) check(names []string) error {
	for _, name := range names {
		operations := e.recorder.Operations(name)
		err := history.Check(operations)
		if err == nil {
			continue
		}
		page, failed := history.Save(e.config.Dir, operations)
		return errors.Join(fmt.Errorf("%w of %s: %w; see %s", ErrViolation, name, err, page), failed)
	}
	return nil
}
