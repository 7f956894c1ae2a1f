// Package jobrunner is a node's part of jobs: it keeps each slot's marks, and sends a job's request to keys of a slot when the leader of
// the control plane asks for that. It decides neither how many keys are run, nor when.
//
// The invariants:
//
//   - A key is marked as done only after a response with status 2xx, so it gets the request at least once.
//   - A key has a mark before its request is sent. Its outcome only replaces that mark, so nothing is stored for a deleted key.
//   - One request of the leader at a time works on a job's marks in a slot.
package jobrunner

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"iter"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// slotsAtOnce is on how many slots of a request a node works at a time. Most of that time, it waits for replicas.
const slotsAtOnce = 16

// Config has what a Runner needs of a node whose slots are open.
type Config struct {
	Store  *alarms.Store
	Engine alarms.Engine
	// Keys yields the keys of a slot that have state. FindKey returns fs.ErrNotExist for a key without state. Both are nil if the service
	// does not know its keys.
	Keys    func(api.Slot) iter.Seq2[[]byte, error]
	FindKey func(api.Slot, []byte) error
	// Send passes a job's request for a key to the service. It calls Begin when the service gets it.
	Send func(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte) Outcome
	// Restorer takes the place of Send for jobs with a Restore.
	Restorer Restorer
	// Stopping is closed when the node stops serving.
	Stopping <-chan struct{}
}

// Runner serves the requests of package jobcall. Its methods can be called from several goroutines.
type Runner struct {
	Config

	mu   sync.Mutex
	busy map[busySlot]bool
}

type busySlot struct {
	job  jobcall.Ref
	slot api.Slot
}

// New returns a Runner.
func New(config Config) *Runner { return &Runner{Config: config, busy: make(map[busySlot]bool)} }

// work is what a verb does in one slot. It fills in the result.
type work func(*Runner, context.Context, *jobcall.Request, *jobcall.Result) error

// Verbs has the work of each verb.
var Verbs = map[jobcall.Verb]work{
	jobcall.Add:      (*Runner).add,
	jobcall.Plan:     (*Runner).plan,
	jobcall.Select:   (*Runner).selectKeys,
	jobcall.Count:    (*Runner).count,
	jobcall.Run:      (*Runner).run,
	jobcall.Failures: (*Runner).listFailures,
	jobcall.Sweep:    (*Runner).sweep,
}

// Serve carries out a request whose slots exist. It begins with them in their order.
func (r *Runner) Serve(ctx context.Context, verb jobcall.Verb, request *jobcall.Request) jobcall.Response {
	var (
		working  sync.WaitGroup
		mu       sync.Mutex
		response jobcall.Response
		failures int // that the response lists
	)
	places, until := make(chan struct{}, slotsAtOnce), time.Now().Add(jobcall.BeginTime)
	for i, slot := range request.Slots {
		places <- struct{}{}
		mu.Lock()
		isFull := failures > 0 && failures >= request.Limit
		mu.Unlock()
		if i > 0 && (isFull || ctx.Err() != nil || time.Now().After(until)) {
			break
		}
		working.Go(func() {
			defer func() { <-places }()
			result := jobcall.Result{Slot: slot}
			if err := Verbs[verb](r, ctx, request, &result); err != nil {
				result = jobcall.Result{Slot: slot, Problem: endpoint.ProblemOf(err)}
			}
			mu.Lock()
			defer mu.Unlock()
			response.Results, failures = append(response.Results, result), failures+len(result.Failures)
		})
	}
	working.Wait()
	return response
}

// lock keeps other requests from a job's marks in a slot. A former leader's request may still be in progress.
func (r *Runner) lock(job jobcall.Ref, slot api.Slot) (unlock func(), err error) {
	key := busySlot{job, slot}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy[key] {
		return nil, api.NewProblem(api.CodeConflict, "a request of the job is in progress")
	}
	r.busy[key] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.busy, key)
	}, nil
}

func (r *Runner) update(ctx context.Context, slot api.Slot, record []byte) error {
	_, err := r.Engine.UpdateAlarms(ctx, slot, record)
	return err
}

// hasState is true for every key of a service that does not know its keys.
func (r *Runner) hasState(slot api.Slot, key []byte) (bool, error) {
	if r.FindKey == nil {
		return true, nil
	}
	err := r.FindKey(slot, key)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// add marks listed keys as to do, unless they have a mark.
func (r *Runner) add(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	var marks []alarms.KeyMark
	job, slot := alarms.Job(request.Job.Ref), result.Slot
	err := r.Engine.Read(ctx, slot, func() error {
		for _, key := range request.Keys[slot] {
			hasState, err := r.hasState(slot, key)
			hasMark, markErr := r.Store.HasMark(slot, job, key)
			if err = errors.Join(err, markErr); err != nil {
				return err
			}
			if !hasState || r.FindKey == nil {
				result.WithoutState++
			}
			if !hasMark {
				marks = append(marks, alarms.KeyMark{Key: key, Status: alarms.MarkToDo, MayCreate: !hasState, IsNew: true})
			}
		}
		return nil
	}, false)
	if err != nil || len(marks) == 0 {
		return err
	}
	return r.update(ctx, slot, alarms.SetMarks(job, marks))
}

func (r *Runner) count(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	unlock, err := r.lock(request.Job.Ref, result.Slot)
	if err != nil {
		return err
	}
	defer unlock()
	_, err = r.remaining(ctx, request.Job, result)
	return err
}

// remaining counts a job's keys in a slot, and returns those that remain, with the marks that they have.
func (r *Runner) remaining(ctx context.Context, job jobcall.Job, result *jobcall.Result) (keys []alarms.KeyMark, err error) {
	if !job.OnlyMarked && r.Keys == nil {
		return nil, api.NewProblem(api.CodeUnsupported, "the service does not know its keys").
			WithNext("list the keys with --file; a service in Go can implement nodesvc.Keyed")
	}
	err = r.Engine.Read(ctx, result.Slot, func() error {
		marked := make(map[string]bool)
		for mark, err := range r.Store.Marks(result.Slot, alarms.Job(job.Ref), nil) {
			switch marked[string(mark.Key)] = true; {
			case err != nil:
				return err
			case alarms.Sweep{Before: job.Since}.Selects(mark.Mark):
			case mark.Status == alarms.MarkDone:
				result.Succeeded++
			case mark.Status == alarms.MarkFailed && mark.Pass >= job.Pass:
				result.Failed++
			default:
				keys = append(keys, mark)
			}
		}
		if job.OnlyMarked {
			return nil
		}
		for key, err := range r.Keys(result.Slot) {
			if err != nil {
				return err
			}
			if bytes.HasPrefix(key, job.Prefix) && !marked[string(key)] {
				keys = append(keys, alarms.KeyMark{Key: bytes.Clone(key)})
			}
		}
		return nil
	}, false)
	countRemaining(keys, result)
	return keys, err
}

func countRemaining(keys []alarms.KeyMark, result *jobcall.Result) {
	for _, key := range keys {
		if result.Remaining++; isBegun(key) {
			result.Begun++
		}
	}
}

// isBegun reports whether a remaining key may have had the request.
func isBegun(key alarms.KeyMark) bool { return key.Tries > 0 || key.Status == alarms.MarkFailed }

func (r *Runner) listFailures(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	return r.Engine.Read(ctx, result.Slot, func() error {
		for mark, err := range r.Store.Marks(result.Slot, alarms.Job(request.Job.Ref), request.After[result.Slot]) {
			if err != nil || len(result.Failures) >= request.Limit {
				return err
			}
			if mark.Status == alarms.MarkFailed {
				result.Failures = append(result.Failures, api.JobFailure{
					Key: api.EncodeKey(mark.Key), Status: mark.HTTPStatus, Response: mark.Response, Time: time.UnixMilli(mark.Time).UTC(),
				})
			}
		}
		return nil
	}, false)
}
