package alarms

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// attempt sends one alarm. The slot is held during that: a planned handover waits until the outcome is recorded, so that the next node does
// not send the alarm again.
type attempt struct {
	runner *Runner
	slot   api.Slot
	key    []byte
	alarm  entry

	isWithdrawn atomic.Bool // Begin has found that the alarm must not be sent
}

// errIdle says that a key has no alarm that is due, or that this node can no longer send it.
var errIdle = errors.New("no alarm to send")

// run sends the first alarm of the key that is due, and records the outcome. If it returns an error, the alarm is as it was: this node or
// another one sends it again.
func (a *attempt) run(ctx context.Context) error {
	r, found := a.runner, false
	confirming, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := r.config.Engine.Read(confirming, a.slot, func() (err error) {
		a.alarm, found, err = r.config.Store.first(a.slot, a.key, momentOf(r.config.Now()))
		return err
	}, false)
	if err != nil || !found {
		return errIdle
	}
	defer r.setSent(busyKey{a.slot, string(a.key)}, sentAlarm{})
	begun := r.config.Now()
	outcome := a.send(ctx)
	if a.isWithdrawn.Load() {
		return nil
	}
	if errors.Is(outcome, ErrNotSent) {
		return outcome
	}
	r.stats.ended(&a.alarm, begun, outcome)
	if outcome != nil {
		return a.record(ctx, a.failure(outcome))
	}
	done := record{Do: opDone}
	if a.alarm.Repeats() {
		done.At = a.alarm.nextRound(r.config.Now())
	}
	return a.record(ctx, done)
}

// send returns the result of Send. It cancels the request when another node serves the slot, or this one stops.
func (a *attempt) send(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, attemptKey{}, a), sendTimeout)
	defer cancel()
	if isQueued := a.runner.config.IsQueued; (isQueued == nil || !isQueued()) && a.begin(ctx) != nil {
		return ErrNotSent
	}
	done := make(chan error, 1)
	go func() { done <- a.runner.config.Send(ctx, a.slot, a.key, a.alarm.Alarm, a.alarm.Failures+1) }()
	outcome, ended := a.await(done)
	if !ended {
		cancel()
		outcome = <-done
	}
	switch {
	case outcome == nil || errors.Is(outcome, ErrNotSent):
		return outcome
	case !ended:
		return ErrNotSent // the service is not to blame
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("no response within %.0f seconds", sendTimeout.Seconds())
	default:
		return outcome
	}
}

// await waits for the outcome, as long as this node can record it.
func (a *attempt) await(done <-chan error) (outcome error, ended bool) {
	for status := a.status(); status.State != replication.NotServedHere; status = a.status() {
		select {
		case outcome = <-done:
			return outcome, true
		case <-a.runner.cancelled:
			return nil, false
		case <-status.Changed:
		}
	}
	return nil, false
}

func (a *attempt) status() replication.SlotStatus { return a.runner.config.Engine.SlotStatus(a.slot) }

// record records what has happened to the alarm. While that is not possible, for example because a disk is full, it tries again, as long
// as this node serves the slot: otherwise the service would get the same alarm again and again.
func (a *attempt) record(ctx context.Context, r record) error {
	r.Key, r.Name, r.Order = a.key, a.alarm.Name, a.alarm.Order
	raw := r.encode()
	for {
		bounded, cancel := context.WithTimeout(ctx, sendTimeout)
		_, err := a.runner.config.Engine.UpdateAlarms(bounded, a.slot, raw)
		cancel()
		switch {
		case err == nil || errors.Is(err, ErrAbsent):
			return nil
		case ctx.Err() != nil || a.status().State != replication.Serving || a.runner.isStopping() || api.CodeOf(err) == api.CodeNotOwner:
			return err
		}
		a.pause(ctx)
	}
}

// pause waits before another attempt, unless the node stops or the slot moves.
func (a *attempt) pause(ctx context.Context) {
	status := a.status()
	if status.State != replication.Serving {
		return
	}
	select {
	case <-ctx.Done():
	case <-a.runner.stopping:
	case <-status.Changed:
	case <-time.After(retryDelay):
	}
}
