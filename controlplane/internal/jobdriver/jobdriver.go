// Package jobdriver is the leader's part of jobs: it asks the primaries of slots to run keys, and records the progress.
//
// It decides how many keys run and when, so a job's rate, its first keys and its limit of failures hold for the whole cluster. It knows no
// key: the marks in the slots say which are done, and a new leader continues from them.
//
// The replicated state does not list a job's keys, because a million keys would not fit. Nor does it have their responses, because no
// erasure reaches the Raft log. The marks are in the store of alarms, which every kind of node replicates and backs up.
//
// A batch ends at its first failure, so a faulty migration harms a known number of tenants. A node marks the keys of a batch before it
// sends their requests, so an attempt counts even if it kills the node. Further passes find new keys, so sign-ups can continue during a
// job. An alarm for each key would need less code, but could neither stop after five keys nor find new ones.
package jobdriver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/nodeclient"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

const (
	// preparingMax is how long a job may wait for its list before it is cancelled.
	preparingMax = time.Hour
	// idleInterval is how often the jobs are looked at while the state does not change.
	idleInterval = 10 * time.Second
	// A node has askTimeout to respond, and batchTimeout if it runs keys: the service may take a minute for the last one.
	askTimeout   = 30 * time.Second
	batchTimeout = 3 * time.Minute
)

// Replica has the replicated state.
type Replica interface {
	State() *fsm.State
	// Changed is closed when State returns a newer state than at the time of the call.
	Changed() <-chan struct{}
}

// Proposer replicates commands.
type Proposer interface {
	Propose(context.Context, fsm.Origin, fsm.Command) (fsm.Result, error)
}

// cluster is what runs and sweeps work with.
type cluster struct {
	Replica
	proposer Proposer
	logger   *slog.Logger
	// ask is jobcall.Ask with the current ring.
	ask func(context.Context, jobcall.Verb, jobcall.Request) []jobcall.Result
}

// Run drives the jobs that are active, until ctx ends.
func Run(ctx context.Context, replica Replica, proposer Proposer, client *nodeclient.Client, logger *slog.Logger) {
	c := cluster{Replica: replica, proposer: proposer, logger: logger}
	c.ask = func(ctx context.Context, verb jobcall.Verb, request jobcall.Request) []jobcall.Result {
		nodes, err := client.Nodes(ctx)
		if err != nil {
			return nil
		}
		timeout := askTimeout
		if verb == jobcall.Run || verb == jobcall.Select {
			timeout = batchTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return jobcall.Ask(ctx, nodes, verb, request)
	}
	c.drive(ctx)
}

// drive has one goroutine for each active job, and one that sweeps.
func (c cluster) drive(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.sweep(ctx) })
	driven, ended := make(map[api.JobID]bool), make(chan api.JobID)
	for {
		changed := c.Changed()
		state := c.State()
		for _, job := range state.Tenants().Jobs() {
			if job.Status == api.JobPreparing && time.Since(job.Created) > preparingMax {
				c.propose(ctx, tenants.ChangeJob{ID: job.ID, Do: tenants.CancelJob})
			}
			if !job.Active || driven[job.ID] {
				continue
			}
			driven[job.ID] = true
			running.Go(func() {
				newRun(c, state, job).drive(ctx)
				select {
				case ended <- job.ID:
				case <-ctx.Done():
				}
			})
		}
		select {
		case <-ctx.Done():
			return
		case id := <-ended:
			delete(driven, id)
		case <-changed:
		case <-time.After(idleInterval):
		}
	}
}

// propose reports whether a command was applied.
func (c cluster) propose(ctx context.Context, command fsm.Command) bool {
	_, err := c.proposer.Propose(ctx, fsm.By("system"), command)
	if err != nil {
		c.logger.Debug("cannot record the progress of a job", "error", err)
	}
	return err == nil
}

// ForNodes returns what nodes need to know of a job, without its request.
func ForNodes(job tenants.Job) jobcall.Job {
	prefix, _ := api.DecodeKey(job.Prefix) // nil if there is none
	return jobcall.Job{
		ID: job.ID, Token: job.Token, Restore: job.Restore, Prefix: prefix, Pass: job.Pass, Since: job.Since,
		OnlyMarked: job.Listed > 0 || job.Since > 0 || job.Restore != nil,
	}
}
