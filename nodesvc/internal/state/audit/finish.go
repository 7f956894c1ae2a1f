package audit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// finishMax is how long a planned move waits for audits. Requests are served meanwhile.
	finishMax = slotaccess.HandoverDelayMax / 2
	// HurryMax is how long the last writes are audited while requests wait: during a handover, and before a key sleeps.
	HurryMax = 100 * time.Millisecond
	// stuckMax is for how long steps that cannot go on are repeated at once.
	stuckMax   = 2 * time.Second
	stuckPause = 20 * time.Millisecond
)

// watch has a slot's files audited before it is handed over, until unwatch is called. The Auditor is locked.
func (a *Auditor) watch(slot api.Slot, key []byte) (unwatch context.CancelFunc) {
	ctx, unwatch := context.WithCancel(a.ctx)
	if ctx.Err() != nil || a.node == nil {
		return unwatch
	}
	a.running.Go(func() {
		for a.auditAtNotice(ctx, slot, key) && pace.Sleep(ctx, errorPause) == nil {
		}
	})
	a.running.Go(func() {
		for a.auditAtHandover(ctx, slot, key) && pace.Sleep(ctx, laterPause) == nil {
		}
	})
	return unwatch
}

func (a *Auditor) auditAtNotice(ctx context.Context, slot api.Slot, key []byte) (isServed bool) {
	delay, err := a.node.DelayHandover(ctx, key)
	if err != nil {
		return false
	}
	defer delay.End()
	select {
	case <-delay.Notice():
		a.finishBeforeMove(ctx, a.roundsOf(slot))
	case <-ctx.Done():
	}
	return true
}

// auditAtHandover also returns if the node loses the slot. What is not audited by then is a deposed primary's.
func (a *Auditor) auditAtHandover(ctx context.Context, slot api.Slot, key []byte) (isServed bool) {
	err := a.node.BeforeHandover(ctx, key, func(held context.Context) {
		hurried, cancel := context.WithTimeout(context.WithoutCancel(held), HurryMax)
		defer cancel()
		if ctx.Err() != nil || a.node.Read(hurried, key, func() error { return nil }) != nil {
			return
		}
		for _, r := range a.roundsOf(slot) {
			_ = a.finish(hurried, r, func(context.Context, *Round) error { return r.queue.keeper.Audit(held, r.name) })
		}
	})
	rounds := a.roundsOf(slot)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := 0; i < len(rounds) && ctx.Err() == nil; i++ {
		if rounds[i].mayWin = false; err != nil {
			rounds[i].dropped = err
			a.remove(rounds[i]) // its keeper still knows that it is not audited
		}
	}
	return err == nil
}

// Finish audits a file at once, before its slot moves. Requests are served meanwhile.
func (q *Queue) Finish(ctx context.Context, name keystate.Name) {
	q.mu.Lock()
	r := q.find(name)
	q.mu.Unlock()
	if r != nil {
		q.finishBeforeMove(ctx, []*Round{r})
	}
}

// Stop audits all that waits, until ctx ends. It is called before the node leaves, and spares the handovers that work.
func (a *Auditor) Stop(ctx context.Context) {
	a.mu.Lock()
	rounds := slices.Clone(a.due)
	a.mu.Unlock()
	a.finishBeforeMove(ctx, rounds)
	a.hasStopped.Store(true)
}

// finishBeforeMove leaves what it cannot audit to the keepers, which compare a file before they remove it.
func (a *Auditor) finishBeforeMove(ctx context.Context, rounds []*Round) {
	ctx, cancel := context.WithTimeout(ctx, finishMax)
	defer cancel()
	for i := 0; i < len(rounds) && !a.hasStopped.Load(); i++ {
		_ = a.finish(ctx, rounds[i], a.hold)
	}
}

// Check audits all files of a slot at once, also those that were audited before, and returns the paths of those that have differed.
func (a *Auditor) Check(ctx context.Context, slot api.Slot) (differed []string, err error) {
	a.mu.Lock()
	queues := a.queues
	a.mu.Unlock()
	for _, q := range queues {
		files, err := q.keeper.Files(slot)
		if err != nil {
			return differed, err
		}
		for _, file := range files {
			a.mu.Lock()
			r := q.add(file.Name, file.Standing)
			r.isAskedFor, r.began, r.differed = true, time.Time{}, nil
			a.mu.Unlock()
			err = a.finish(ctx, r, a.hold)
			a.mu.Lock()
			differed = append(differed, r.differed...)
			if a.mu.Unlock(); err != nil {
				return differed, err
			}
		}
	}
	return differed, nil
}

// finish takes steps without pauses, until a round has ended that covers all writes so far.
func (a *Auditor) finish(ctx context.Context, r *Round, step func(context.Context, *Round) error) error {
	a.mu.Lock()
	asked := time.Now()
	if r.isBegun() && r.nextSince.IsZero() {
		asked = r.began
	}
	a.mu.Unlock()
	for advanced := time.Now(); ctx.Err() == nil; {
		a.mu.Lock()
		isOver, dropped := r.place < 0 || !r.covered.Before(asked), r.dropped
		a.mu.Unlock()
		if isOver {
			return dropped
		}
		if err := step(ctx, r); err == nil {
			advanced = time.Now()
		} else if !errors.Is(err, ErrLater) || time.Since(advanced) > stuckMax || pace.Sleep(ctx, stuckPause) != nil {
			return err
		}
	}
	return ctx.Err()
}

func (a *Auditor) roundsOf(slot api.Slot) []*Round {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.slots[slot]; s != nil {
		return slices.Collect(maps.Values(s.rounds))
	}
	return nil
}
