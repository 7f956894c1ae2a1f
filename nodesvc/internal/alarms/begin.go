package alarms

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
)

// attemptKey finds the attempt in the context of Send.
type attemptKey struct{}

var errWithdrawn = api.NewProblem(api.CodeNotFound, "the alarm was deleted, replaced or paused while it waited")

// Begin says that the service gets an alarm now, see RunnerConfig.IsQueued. ctx is that of Send; with others, Begin does nothing. After an
// error the service must not get the alarm, and the attempt does not count.
func Begin(ctx context.Context) error {
	if a, isAlarm := ctx.Value(attemptKey{}).(*attempt); isAlarm {
		return a.begin(ctx)
	}
	return nil
}

// begin looks at the alarm once more. From then on it counts as being sent: see Runner.PutByService.
func (a *attempt) begin(ctx context.Context) error {
	r := a.runner
	r.setSent(busyKey{a.slot, string(a.key)}, sentAlarm{a.alarm.Name, a.alarm.Order})
	err := r.config.Engine.Read(ctx, a.slot, func() error {
		stored, err := readEntry(r.config.Store.slots().Slot(a.slot), a.key, a.alarm.Name)
		if errors.Is(err, ErrAbsent) || err == nil && stored.Order != a.alarm.Order {
			return errWithdrawn
		}
		if err != nil {
			return err
		}
		paused, err := r.config.Store.isPaused(a.slot, a.key)
		if paused {
			return errWithdrawn
		}
		return err
	}, true)
	if err != nil {
		a.isWithdrawn.Store(true)
	}
	return err
}
