package perkey

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestTurnEnds: the bodies flow again when the writes have left, when a cut waits for a file, and when a write takes too long. Then they have
// some time for themselves.
func TestTurnEnds(t *testing.T) {
	f := func(what string, want time.Duration, meanwhile func(*uploadTurns)) {
		synctest.Test(t, func(t *testing.T) {
			turns := &uploadTurns{requests: new(writes), uploads: 1, writes: 1}
			began, own := time.Now(), (*turn)(nil)
			turns.change(func() { own = turns.beginTurn(); own.hasHeld = true })
			time.Sleep(admitTime)
			meanwhile(turns)
			<-own.ended
			turns.change(func() {
				if took := time.Since(began); took != want || time.Until(turns.nextTurn) != want/2 {
					t.Errorf("%s: the turn took %v, and the next one is in %v", what, took, time.Until(turns.nextTurn))
				}
			})
		})
	}
	f("the write leaves", admitTime, func(turns *uploadTurns) { turns.change(turns.endWrite) })
	f("a cut waits", admitTime, func(turns *uploadTurns) { turns.release() })
	f("a cut waits for a body that waits for it", admitTime, func(turns *uploadTurns) {
		time.AfterFunc(0, func() { synctest.Wait(); turns.release() })
		if turns.awaitCut(nil) {
			t.Error("a cut has ended that is not over")
		}
	})
	f("the write is slow", holdMin, func(*uploadTurns) {})
	f("its cut is slow", holdMax, func(turns *uploadTurns) { turns.requests.change(func() { turns.requests.acknowledging++ }) })
}
