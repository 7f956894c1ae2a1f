package jobrunner

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	// sendTimeout is how long a service may take to respond. A handover waits a little longer.
	// Limit (keys): how long a service may take to respond to a job's request.
	sendTimeout = time.Minute
	// restoreTimeout is how long the restore of a key may take. If its slot moves meanwhile, the next node begins again.
	restoreTimeout = 6 * time.Hour
)

// Verdict says what a response means for its key.
type Verdict uint8

// The verdicts.
const (
	Succeeded Verdict = iota
	Failed
	Refused // the node could not carry out the request, for a reason that is not the key's: it is repeated without limit
	Broken  // the service has not responded, or its write was undone: the request is repeated a few times
	deleted // the key no longer exists
)

// Outcome is the result of Config.Send.
type Outcome struct {
	Is       Verdict
	Code     api.Code // with Refused and Broken
	Status   int      // of the response; 0: there is none
	Response string   // the beginning of its body, or why there is none
}

// attempt sends the request of one key.
type attempt struct {
	batch
	key alarms.KeyMark

	hasBegun  atomic.Bool
	isDeleted atomic.Bool
}

type attemptKey struct{}

var errDeleted = api.NewProblem(api.CodeKeyUnknown, "the key was deleted while the request of a job waited")

// Begin says that the service gets a job's request now. ctx is that of Config.Send; with others, Begin does nothing. After an error the
// service must not get the request, because it would bring a deleted key back.
func Begin(ctx context.Context) error {
	a, isJob := ctx.Value(attemptKey{}).(*attempt)
	if !isJob {
		return nil
	}
	a.hasBegun.Store(true)
	return a.checkExists()
}

// BeginUpdate is Begin for the first update of the request's key, which is locked. It does nothing after Begin.
func BeginUpdate(ctx context.Context) error {
	if a, isJob := ctx.Value(attemptKey{}).(*attempt); isJob && !a.hasBegun.Swap(true) {
		return a.checkExists()
	}
	return nil
}

func (a *attempt) checkExists() error {
	exists, err := a.Store.HasMark(a.slot, alarms.Job(a.job.Ref), a.key.Key)
	if exists && !a.key.MayCreate {
		exists, err = a.hasState(a.slot, a.key.Key)
	}
	if err == nil && !exists {
		a.isDeleted.Store(true)
		return errDeleted
	}
	return err
}

// send cancels the request when its outcome can no longer be recorded here.
func (a *attempt) send(held context.Context) Outcome {
	work, timeout := a.Send, sendTimeout
	if a.job.Restore != nil {
		work, timeout = a.restore, restoreTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithValue(held, attemptKey{}, a), timeout)
	defer cancel()
	outcome, hasEnded := Outcome{Is: Refused, Code: api.CodeStorageFailed}, true
	if a.checkExists() == nil {
		done := make(chan Outcome, 1)
		go func() { done <- work(ctx, a.job, a.slot, a.key.Key) }()
		if outcome, hasEnded = a.await(done); !hasEnded {
			cancel()
			outcome = <-done
		}
	}
	switch {
	case a.isDeleted.Load():
		return Outcome{Is: deleted}
	case errors.Is(ctx.Err(), context.DeadlineExceeded): // a handler that gives up without a word seems to have succeeded
		return Outcome{Is: Failed, Response: fmt.Sprintf("no response within %.0f seconds", timeout.Seconds())}
	case !hasEnded && a.job.Restore != nil && a.hasBegun.Load(): // the next attempt must look for its writes
		return Outcome{Is: Broken, Code: api.CodeSlotMoving, Response: "the slot has moved during the restore"}
	case !hasEnded:
		return Outcome{Is: Refused, Code: api.CodeSlotMoving}
	default:
		return outcome
	}
}

func (a *attempt) restore(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte) Outcome {
	return a.Restorer.Restore(ctx, job, slot, key, isBegun(a.key))
}

func (a *attempt) await(done <-chan Outcome) (outcome Outcome, hasEnded bool) {
	for status := a.Engine.SlotStatus(a.slot); status.State != replication.NotServedHere; status = a.Engine.SlotStatus(a.slot) {
		select {
		case outcome = <-done:
			return outcome, true
		case <-a.Stopping:
			return outcome, false
		case <-status.Changed:
		}
	}
	return outcome, false
}
