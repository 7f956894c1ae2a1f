package archiving

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// The pause after a term that has failed doubles from the first to the second.
const (
	archiverPauseMin = 250 * time.Millisecond
	archiverPauseMax = 15 * time.Second
)

// Committer is a control plane that has the archive's catalog.
type Committer interface {
	BeginArchiveTerm(ctx context.Context, id api.NodeID, archive string) (api.ArchiveTerm, error)
	CommitArchive(context.Context, api.NodeID, api.ArchiveCommit) error
	ArchiveSnapshot(context.Context, api.NodeID) ([]byte, error)
}

// archiverControl implements archive.Control.
type archiverControl struct {
	Committer
	self api.NodeID
}

func (c archiverControl) BeginTerm(ctx context.Context, archive string) (api.ArchiveTerm, error) {
	return c.BeginArchiveTerm(ctx, c.self, archive)
}

func (c archiverControl) Commit(ctx context.Context, commit api.ArchiveCommit) error {
	return c.CommitArchive(ctx, c.self, commit)
}

func (c archiverControl) Snapshot(ctx context.Context) ([]byte, error) {
	return c.ArchiveSnapshot(ctx, c.self)
}

// archiverRunner runs the archiver while the control plane orders this node to.
type archiverRunner struct {
	agent *Agent

	ordered atomic.Pointer[orderedArchive] // nil: the node is not the archiver
	changed chan struct{}                  // has a token after ordered has got another archive, or none
	problem atomic.Pointer[string]
}

func newArchiverRunner(a *Agent) *archiverRunner {
	r := &archiverRunner{agent: a, changed: make(chan struct{}, 1)}
	r.problem.Store(new(""))
	a.observe(r.take)
	a.reportBy(func(report *api.ArchiveReport) { report.ArchiverProblem = *r.problem.Load() })
	return r
}

func (r *archiverRunner) take(ordered *orderedArchive) {
	if ordered != nil && (ordered.Archiver == nil || ordered.archive == nil) {
		ordered = nil
	}
	if was := r.ordered.Swap(ordered); was == ordered || was != nil && ordered != nil && was.archive == ordered.archive {
		return
	}
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func (r *archiverRunner) run(ctx context.Context) {
	for ctx.Err() == nil {
		var serving sync.WaitGroup
		serveCtx, stop := context.WithCancel(ctx)
		if ordered := r.ordered.Load(); ordered != nil {
			serving.Go(func() { r.serve(serveCtx, ordered) })
		}
		select {
		case <-ctx.Done():
		case <-r.changed:
		}
		stop()
		serving.Wait()
		r.problem.Store(new(""))
	}
}

// serve begins one term after another, until ctx ends.
func (r *archiverRunner) serve(ctx context.Context, first *orderedArchive) {
	r.agent.Logger.Info("this node is the archiver", "archive", first.ID)
	pool := r.agent.newPool()
	defer pool.Close()
	var last atomic.Pointer[orderedArchive]
	last.Store(first)
	config := archive.ArchiverConfig{
		Archive: first.archive, Control: archiverControl{r.agent.Committer, r.agent.ID}, Cluster: r.cluster, Fold: pool.Fold,
		TempDir: r.agent.ScratchDir, Logger: r.agent.Logger,
		Report: func(round, merge error) { r.report(errors.Join(round, merge)) },
		Order: func() api.ArchiveOrder {
			if ordered := r.ordered.Load(); ordered != nil && ordered.archive == first.archive {
				last.Store(ordered)
			}
			return last.Load().ArchiveOrder
		},
	}
	for pause := archiverPauseMin; ; pause = min(2*pause, archiverPauseMax) {
		began := time.Now()
		err := r.runTerm(ctx, config)
		if ctx.Err() != nil {
			return
		}
		if r.report(err); time.Since(began) > 2*archiverPauseMax {
			pause = archiverPauseMin
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (r *archiverRunner) runTerm(ctx context.Context, config archive.ArchiverConfig) error {
	if r.agent.ScratchDir != "" {
		if err := os.MkdirAll(r.agent.ScratchDir, 0o700); err != nil {
			return err
		}
	}
	return archive.RunArchiver(ctx, config)
}

// cluster needs a ring, which a node has before it registers.
func (r *archiverRunner) cluster() archive.Cluster {
	view := r.agent.Node.View()
	return archive.Cluster{ID: view.Table.Cluster, Kind: r.agent.Kind, Settings: view.Settings}
}

// report sets what beats say, and logs when failures begin and end.
func (r *archiverRunner) report(err error) {
	problem := ""
	if err != nil {
		problem = err.Error()
	}
	switch was := *r.problem.Swap(&problem); {
	case was == "" && err != nil:
		r.agent.Logger.Warn("the archiver has failed, and tries again", "error", err)
	case was != "" && err == nil:
		r.agent.Logger.Info("the archiver works again")
	}
}
