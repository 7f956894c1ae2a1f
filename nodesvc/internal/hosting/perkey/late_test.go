package perkey

import (
	"testing"
	"time"
)

func TestLateSavesAreCounted(t *testing.T) {
	f := func(what string, want int, savedAgo time.Duration, isFollowedByRead bool) {
		a := &activation{keeper: new(Keeper)}
		a.writes.savedAt = time.Now().Add(-savedAgo)
		a.writes.unsavedAt = time.Now()
		a.noteUnanswered("state")
		if isFollowedByRead {
			a.writes.unsavedAt = time.Now().Add(-2 * lateWindow)
		}
		a.noteRead()
		if a.keeper.lateSaves.count != want {
			t.Errorf("%s: the count is %d", what, a.keeper.lateSaves.count)
		}
	}
	f("a save after a response", 1, time.Hour, false)
	f("a checkpoint of an earlier write", 0, 0, false)
	f("a chance", 0, time.Hour, true)
}
