package purge

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// erasurePatience is how long an attempt may take at first. One that takes longer is reported with what it waits for, and the next
	// gets twice the time.
	erasurePatience = 10 * time.Second
	// erasurePauseMax is the longest time between two attempts that fail. Beats ask for one four times a second.
	erasurePauseMax = 5 * time.Second
	// erasureGrace is how long failures are not reported: a replica usually catches up at once.
	erasureGrace = 2 * time.Second
)

// Control is a control plane that hands out erasures.
type Control interface {
	ReportErasures(context.Context, api.NodeID, api.ErasureReport) (api.ErasureTasks, error)
}

// eraser does the node's part of erasures. It keeps nothing on disk: the control plane repeats a task until the node has confirmed it.
type eraser struct {
	*purger

	patience time.Duration
	failures map[api.ErasureRound]erasureFailure
}

// erasureFailure is what is known of a task whose last attempt has failed.
type erasureFailure struct {
	since    time.Time
	next     time.Time // of an attempt, at the earliest
	reported string
}

func (e *eraser) run(ctx context.Context) {
	e.patience = erasurePatience
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.Wanted:
		}
		var results []api.ErasureResult
		for ctx.Err() == nil {
			open, err := e.Control.ReportErasures(ctx, e.Self.Node, api.ErasureReport{Store: e.Self.Store, Results: results})
			if err != nil {
				e.failures = nil // so that they are reported again
				e.Logger.Debug("cannot report erasures", "error", err)
				break
			}
			if results = e.attempt(ctx, open.Tasks); len(results) == 0 {
				break
			}
		}
	}
}

// attempt tries the tasks that are due, and returns what is new to the control plane.
func (e *eraser) attempt(ctx context.Context, tasks []api.ErasureTask) (results []api.ErasureResult) {
	var due []api.ErasureTask
	before := e.failures
	e.failures = make(map[api.ErasureRound]erasureFailure)
	for _, task := range tasks {
		if failure := before[task.ErasureRound]; time.Now().Before(failure.next) {
			e.failures[task.ErasureRound] = failure
		} else {
			due = append(due, task)
		}
	}
	began, hasTimedOut := time.Now(), false
	for i, err := range e.erase(ctx, due) {
		round := due[i].ErasureRound
		if err == nil {
			results = append(results, api.ErasureResult{ErasureRound: round})
			continue
		}
		failure, hasFailed := before[round]
		if !hasFailed {
			failure.since = began
		}
		age := time.Since(failure.since)
		failure.next, hasTimedOut = time.Now().Add(min(age/4, erasurePauseMax)), hasTimedOut || isTimeout(err)
		if problem := err.Error(); problem != failure.reported && age >= erasureGrace && ctx.Err() == nil {
			failure.reported, results = problem, append(results, api.ErasureResult{ErasureRound: round, Problem: problem})
			e.Logger.Warn("an erasure has to wait", "erasure", round.ID, "slot", due[i].Slot, "reason", err)
		}
		e.failures[round] = failure
	}
	if hasTimedOut {
		e.patience = min(2*e.patience, 24*time.Hour)
	} else if len(e.failures) == 0 {
		e.patience = erasurePatience
	}
	return results
}

// erase returns the outcome of each task. The tasks of a slot share a purge if their deletions are of one epoch.
func (e *eraser) erase(ctx context.Context, tasks []api.ErasureTask) []error {
	ctx, cancel := context.WithTimeout(ctx, e.patience)
	defer cancel()
	outcomes := make([]error, len(tasks))
	left := make(map[int]api.ErasureTask, len(tasks))
	for i, task := range tasks {
		left[i] = task
	}
	for len(left) > 0 {
		positions := make(map[api.Slot]api.LogPosition)
		for _, task := range left {
			if at, isSet := positions[task.Slot]; !isSet || at.Before(task.Position) {
				positions[task.Slot] = task.Position
			}
		}
		failures := e.purge(ctx, positions, func(api.Slot) bool { return false })
		for i, task := range left {
			if task.Position.Epoch != positions[task.Slot].Epoch { // the slot may have lost only the deletion of that epoch
				continue
			}
			if outcomes[i] = failures[task.Slot]; outcomes[i] == nil {
				outcomes[i] = e.eraseKey(ctx, task)
			}
			delete(left, i)
		}
	}
	return outcomes
}

func (e *eraser) eraseKey(ctx context.Context, task api.ErasureTask) error {
	e.Archive.ForgetReadings()
	key, err := api.DecodeKey(task.Key)
	if err != nil || e.EraseFiles == nil {
		return err
	}
	return e.EraseFiles(ctx, task.Slot, key)
}

// isTimeout reports whether a purge has needed more time than it had.
func isTimeout(err error) bool { return errors.Is(err, context.DeadlineExceeded) }
