package program

import (
	"context"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

// Programs take turns to start, one for each core. Otherwise all of them would become ready as late as the last.
const (
	// turnMax is how long a turn lasts at most.
	turnMax = 2 * time.Second
	// A turn ends earlier if the program waits at turnLooks looks in a row, which are turnInterval apart.
	turnLooks    = 3
	turnInterval = 10 * time.Millisecond
)

// awaitStartTurn returns when the program may start. The caller calls end when the start is over.
func (h *Host) awaitStartTurn(ctx context.Context, isWorking func() bool) (end func(), err error) {
	select {
	case h.starting <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Canceled
	}
	turn, end := context.WithTimeout(ctx, turnMax)
	h.running.Go(func() {
		awaitWaiting(turn, isWorking)
		<-h.starting
	})
	return end, nil
}

// awaitWaiting returns when a program has stopped working, or ctx ends.
func awaitWaiting(ctx context.Context, isWorking func() bool) {
	for looks := 0; looks < turnLooks && pace.Sleep(ctx, turnInterval) == nil; {
		looks++
		if isWorking() {
			looks = 0
		}
	}
}

// isWorking is also true while the program is being launched.
func (l *launcher) isWorking() bool {
	alive := l.alive.Load()
	return alive == nil || alive.IsWorking()
}
