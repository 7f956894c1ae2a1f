package perkey

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestTurnEnds: the bodies flow again when the writes have left, when a cut waits for a file, and when a write takes too long. Then they have
// some time for themselves.
func TestTurnEnds(t *testing.T) {
	f := func(what string, want time.Duration, meanwhile func(*activation)) {
		synctest.Test(t, func(t *testing.T) {
			a := &activation{turns: turns{uploads: 1, writes: 1}}
			began, own := time.Now(), (*turn)(nil)
			a.turns.change(func() { own = a.beginTurn(); own.hasHeld = true })
			time.Sleep(admitTime)
			meanwhile(a)
			<-own.ended
			a.turns.change(func() {
				if took := time.Since(began); took != want || time.Until(a.turns.nextTurn) != want/2 {
					t.Errorf("%s: the turn took %v, and the next one is in %v", what, took, time.Until(a.turns.nextTurn))
				}
			})
		})
	}
	f("the write leaves", admitTime, func(a *activation) { a.turns.change(a.turns.endWrite) })
	f("a cut waits", admitTime, func(a *activation) { a.turns.release() })
	f("a cut waits for a body that waits for it", admitTime, func(a *activation) {
		time.AfterFunc(0, func() { synctest.Wait(); a.turns.release() })
		if a.turns.awaitCut(nil) {
			t.Error("a cut has ended that is not over")
		}
	})
	f("the write is slow", holdMin, func(*activation) {})
	f("its cut is slow", holdMax, func(a *activation) { a.writes.change(func() { a.writes.acknowledging++ }) })
}
