package jobrunner

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	// triesMax is how often a key's request may end without a response before the key has failed. It may be what crashes the service.
	// Limit (keys): the attempts of a job's request that may get no response.
	triesMax = 3
	// recordTimeout is for how long a batch tries to record its outcomes. After that, its keys get the request again.
	recordTimeout = 30 * time.Second
	recordDelay   = 250 * time.Millisecond
)

// batch runs some keys of a slot. The slot is held meanwhile, so a planned handover repeats no request.
type batch struct {
	*Runner
	job    jobcall.Job
	slot   api.Slot
	result *jobcall.Result
}

func (r *Runner) run(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	unlock, err := r.lock(request.Job.Ref, result.Slot)
	if err != nil {
		return err
	}
	defer unlock()
	b := batch{Runner: r, job: request.Job, slot: result.Slot, result: result}
	err = api.NewProblem(api.CodeSlotMoving, "the slot is not served here, is about to move, or accepts no writes")
	r.Engine.HoldForAlarm(context.WithoutCancel(ctx), b.slot, func(held context.Context) { err = b.run(held, ctx, request.Limit) })
	return err
}

// run claims keys, sends their requests, and records the outcomes. When asked ends, it begins no further key.
func (b batch) run(held, asked context.Context, limit int) error {
	claiming, cancel := context.WithTimeout(held, recordTimeout)
	defer cancel()
	remaining, err := b.remaining(claiming, b.job, b.result)
	keys := choose(remaining, limit)
	if err != nil || len(keys) == 0 {
		return err
	}
	claims := make([]alarms.KeyMark, len(keys))
	for i, key := range keys {
		claims[i] = alarms.KeyMark{Key: key.Key, Mark: b.toDo(key, key.Tries+1), IsNew: key.Status == 0}
	}
	if err := b.update(claiming, b.slot, alarms.SetMarks(alarms.Job(b.job.Ref), claims)); err != nil {
		return err
	}
	until := time.Now().Add(jobcall.BeginTime)
	b.result.Remaining, b.result.Begun = 0, 0
	countRemaining(remaining[len(keys):], b.result)
	for i, goesOn := 0, true; i < len(keys); i++ {
		if goesOn = goesOn && asked.Err() == nil && time.Now().Before(until) && b.Engine.MaySendAlarms(b.slot); goesOn {
			keys[i].Mark, goesOn = b.runKey(held, keys[i])
		} else {
			countRemaining(keys[i:i+1], b.result) // its claim is replaced by the mark that it had
		}
	}
	return b.record(held, alarms.SetMarks(alarms.Job(b.job.Ref), keys))
}

// choose moves the keys of a batch to the front, and returns them. They are chosen by chance, so that one which is refused keeps no others
// waiting. A key whose request may have been in progress when a node failed runs alone: if that happens again, it is to blame.
func choose(keys []alarms.KeyMark, limit int) []alarms.KeyMark {
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if i := slices.IndexFunc(keys, isBegun); i >= 0 {
		keys[0], keys[i], limit = keys[i], keys[0], min(limit, 1)
	}
	return keys[:max(0, min(limit, len(keys)))]
}

func (b batch) toDo(key alarms.KeyMark, tries int) alarms.Mark {
	return alarms.Mark{Status: alarms.MarkToDo, Pass: b.job.Pass, Tries: tries, MayCreate: key.MayCreate, Restores: key.Restores}
}

// runKey sends the request of a key, counts the key, and returns its next mark. goesOn says whether the next key may follow.
func (b batch) runKey(held context.Context, key alarms.KeyMark) (mark alarms.Mark, goesOn bool) {
	outcome := Outcome{Is: Failed, Response: fmt.Sprintf("the node or its service has failed %d times during the request", key.Tries)}
	if key.Tries < triesMax {
		outcome = (&attempt{batch: b, key: key}).send(held)
	}
	switch {
	case outcome.Is == deleted:
		return alarms.Mark{}, true
	case outcome.Is == Succeeded:
		b.result.Succeeded++
		return alarms.Mark{Status: alarms.MarkDone, Pass: b.job.Pass, Restores: key.Restores}, true
	case outcome.Is == Refused:
		b.result.Refused = outcome.Code
	case outcome.Is == Broken && key.Tries+1 < triesMax:
		b.result.Refused, key.Mark = outcome.Code, b.toDo(key, key.Tries+1)
	default:
		b.result.Failed++
		return alarms.Mark{
			Status: alarms.MarkFailed, Pass: b.job.Pass, MayCreate: key.MayCreate, Restores: key.Restores,
			HTTPStatus: outcome.Status, Time: time.Now().UnixMilli(),
			Response: strings.ToValidUTF8(outcome.Response[:min(len(outcome.Response), api.JobResponseMax)], "?"),
		}, false
	}
	countRemaining([]alarms.KeyMark{key}, b.result)
	return key.Mark, false
}

// record tries again while the slot is served, because otherwise all keys of the batch get their request again.
func (b batch) record(held context.Context, record []byte) error {
	ctx, cancel := context.WithTimeout(held, recordTimeout)
	defer cancel()
	for {
		err := b.update(ctx, b.slot, record)
		status := b.Engine.SlotStatus(b.slot)
		if err == nil || status.State != replication.Serving || api.CodeOf(err) == api.CodeNotOwner {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-b.Stopping:
			return err
		case <-status.Changed:
		case <-time.After(recordDelay):
		}
	}
}
