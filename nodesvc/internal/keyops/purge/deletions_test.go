package purge

import (
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/slotstore"
)

func TestWhichDeletionsWait(t *testing.T) {
	now := time.Now()
	f := func(when string, config Config, want int, all ...slotstore.Deletion) {
		t.Helper()
		sweeper := deletionSweeper{purger: &purger{config}}
		if got := sweeper.withoutWaiting(all, now); len(got) != want {
			t.Errorf("%s: %d slots are purged, want %d", when, len(got), want)
		}
	}
	file := func(age time.Duration) slotstore.Deletion {
		return slotstore.Deletion{Since: now.Add(-age), MayWait: true}
	}
	key := slotstore.Deletion{Since: now}
	daily := Config{LongDelay: 22 * time.Hour, IsDiskShort: func() bool { return false }}
	short := Config{LongDelay: 22 * time.Hour, IsDiskShort: func() bool { return true }}

	f("by default", Config{}, 2, file(0), key)
	f("during the day", daily, 0, file(0), file(21*time.Hour))
	f("beside a deleted key", daily, 1, file(0), file(time.Hour), key)
	f("at the end of the day", daily, 2, file(0), file(22*time.Hour))
	f("after the clock was set back", daily, 1, file(-time.Hour))
	f("on a disk that runs short", short, 1, file(0))
}
