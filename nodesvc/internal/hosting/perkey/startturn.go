package perkey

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
func (a *activation) awaitStartTurn() (end func(), err error) {
	select {
	case a.keeper.starting <- struct{}{}:
	case <-a.stopping.Done():
		return nil, context.Canceled
	}
	turn, end := context.WithTimeout(a.stopping, turnMax)
	a.keeper.running.Go(func() {
		awaitWaiting(turn, a.isWorking)
		<-a.keeper.starting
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
func (a *activation) isWorking() bool {
	a.keeper.mu.Lock()
	alive := a.alive
	a.keeper.mu.Unlock()
	return alive == nil || alive.IsWorking()
}
