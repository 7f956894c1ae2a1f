package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// orderPoll is how often the archiver looks at its order, at least.
	orderPoll = 250 * time.Millisecond
	// commitAttempts is how often a commit is sent whose outcome is not known.
	commitAttempts = 3
)

// errDeposed says that a commit has failed, so that the archiver no longer knows which catalog is the current one.
var errDeposed = errors.New("the control plane has not confirmed the catalog")

// Control is the part of the control plane that the archiver uses.
type Control interface {
	// BeginTerm ends the terms of all other archivers.
	BeginTerm(ctx context.Context, archive string) (api.ArchiveTerm, error)
	Commit(context.Context, api.ArchiveCommit) error
	// Snapshot returns the state of the control plane, from which a cluster can be rebuilt.
	Snapshot(context.Context) ([]byte, error)
}

// ArchiverConfig configures RunArchiver.
type ArchiverConfig struct {
	Archive *Archive
	Control Control
	// Order returns the latest order for this archive. Its field Archiver is not nil.
	Order   func() api.ArchiveOrder
	Cluster func() Cluster
	Fold    Folder           // nil: expired records stay until a later image replaces them
	TempDir string           // for the images of Fold
	Now     func() time.Time // nil: time.Now
	// Report gets the outcome of each round, and of each attempt to merge.
	Report func(round, merge error)
	Logger *slog.Logger
}

// archiver merges the bundles of all nodes into runs, and runs with each other. It lets history expire, erases keys, and rotates the key.
//
// One goroutine does the rounds, and only appends runs. Another one does all else, and is the only one that replaces runs.
type archiver struct {
	ArchiverConfig
	term    uint64
	clock   *steadyClock
	erased  map[api.ArchiveErasure]bool // those that are confirmed, but still in the order
	rotated map[string]bool             // the manifests of runs that are known to have only the new key

	mu        sync.Mutex // held while the next catalog is made and committed
	catalog   *Catalog
	unswept   int // commits since the last sweep
	isDeposed bool
	manifests map[string][]file // of the runs at the last audit

	reporting          sync.Mutex
	roundErr, mergeErr error
}

// RunArchiver does the archiver's work for one term. It returns when ctx ends, or with the error that has ended the term.
func RunArchiver(ctx context.Context, config ArchiverConfig) error {
	a, err := beginTerm(ctx, config)
	if err != nil {
		return err
	}
	working, ctx := errgroup.WithContext(ctx)
	working.Go(func() error { return a.repeat(ctx, &a.roundErr, a.roundIfDue()) })
	working.Go(func() error { return a.repeat(ctx, &a.mergeErr, a.maintain) })
	return working.Wait()
}

func beginTerm(ctx context.Context, config ArchiverConfig) (*archiver, error) {
	term, err := config.Control.BeginTerm(ctx, config.Archive.id)
	if err != nil {
		return nil, fmt.Errorf("cannot become the archiver: %w", err)
	}
	if config.Now == nil {
		config.Now = time.Now
	}
	now := config.Now().UTC()
	c := &Catalog{Created: now, Clock: now, Lines: make([]lines, 1<<config.Cluster().Settings.SlotBits), key: config.Archive.key}
	if term.Catalog.Number > 0 {
		if c, err = config.Archive.Catalog(ctx, term.Catalog.Name); err != nil {
			return nil, fmt.Errorf("cannot read the catalog: %w", err)
		}
	}
	if err := config.Archive.readmitBundles(ctx, c); err != nil {
		return nil, err
	}
	return &archiver{
		ArchiverConfig: config, term: term.Term, catalog: c, clock: newSteadyClock(c.Clock, config.Now),
		erased: make(map[api.ArchiveErasure]bool), rotated: make(map[string]bool),
	}, nil
}

// repeat calls step until the term ends. After a failure it waits longer each time, up to a round.
func (a *archiver) repeat(ctx context.Context, outcome *error, step func(context.Context) error) error {
	for failures := 0; ; failures++ {
		err := step(ctx)
		if ctx.Err() != nil || errors.Is(err, errDeposed) {
			return errors.Join(err, ctx.Err())
		}
		a.reporting.Lock()
		*outcome = err
		a.Report(a.roundErr, a.mergeErr)
		a.reporting.Unlock()
		settings := a.Order().ArchiveSettings
		pause := pace.Align(max(min(orderPoll, time.Duration(settings.Every)), time.Duration(settings.Every)/4))
		if err == nil {
			failures = -1
		} else {
			pause = min(time.Duration(settings.Every)<<min(failures, 10), settings.Round())
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// maintain does the archiver's other tasks until none is due, the most urgent first.
func (a *archiver) maintain(ctx context.Context) error {
	for {
		var failures []error
		hasWorked := false
		for _, task := range []func(context.Context) (bool, error){a.erase, a.merge, a.rotate, a.expire, a.sweepIfDue} {
			did, err := task(ctx)
			if failures = append(failures, a.noteDamage(ctx, err)); did && err == nil {
				hasWorked = true
				break
			}
		}
		if err := errors.Join(failures...); err != nil || !hasWorked {
			return err
		}
	}
}

func (a *archiver) current() *Catalog {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.catalog
}

// update commits the catalog that change makes of the current one.
func (a *archiver) update(ctx context.Context, change func(*Catalog), erased ...api.ArchiveErased) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := a.catalog.clone()
	change(next)
	return a.commit(ctx, next, erased)
}

// commit stores a catalog, and has the control plane make it the current one. a.mu is held.
func (a *archiver) commit(ctx context.Context, next *Catalog, erased []api.ArchiveErased) (err error) {
	if a.isDeposed {
		return errDeposed
	}
	next.Number, next.Settings, next.Cluster, next.Clock = a.catalog.Number+1, a.Order().ArchiveSettings, a.Cluster(), a.clock.read()
	if uploaded := a.Order().Uploaded; !uploaded.Time.IsZero() { // it also replaces a time that was in the future
		uploaded.Until = cmp.Or(uploaded.Until, next.Uploaded.Until)
		next.Uploaded = uploaded
	}
	name := newCatalogName(next.Number, a.term).String()
	commit := api.ArchiveCommit{
		Archive: a.Archive.id, Term: a.term, Catalog: api.ArchiveCatalog{Number: next.Number, Name: name},
		Summary: next.Summary(a.Now().UTC()), Erased: erased,
	}
	// Readers take the newest catalog, so a second one of this number and term must not follow.
	if err = a.Archive.putJSON(ctx, name, next); err == nil {
		err = a.Archive.putJSON(ctx, name+copySuffix, next)
	}
	if err == nil {
		err = a.sendCommit(ctx, commit)
	}
	if a.isDeposed = err != nil; a.isDeposed {
		return fmt.Errorf("%w: %w", errDeposed, err)
	}
	a.catalog, a.unswept = next, a.unswept+1
	return nil
}

func (a *archiver) sendCommit(ctx context.Context, commit api.ArchiveCommit) (err error) {
	for range commitAttempts {
		if err = a.Control.Commit(ctx, commit); err == nil || api.CodeOf(err) == api.CodeConflict {
			break
		}
	}
	return err
}

// replaceRuns puts runs in the place of others, which follow each other.
func (c *Catalog) replaceRuns(old, next []run, now time.Time) {
	at := slices.IndexFunc(c.Runs, func(r run) bool { return r.Manifest == old[0].Manifest })
	c.Runs = slices.Replace(c.Runs, at, at+len(old), next...)
	for _, r := range old {
		r.Time = now
		c.Retired = append(c.Retired, r)
	}
}
