package purge

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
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

func TestFullDiskEndsRest(t *testing.T) {
	f := func(pause, fullAfter, want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			sweeper := deletionSweeper{purger: &purger{Config{IsDiskFull: func() bool { return time.Since(began) >= fullAfter }}}}
			if !sweeper.rest(t.Context(), pause) || time.Since(began) != want {
				t.Errorf("a pause of %v has taken %v, want %v", pause, time.Since(began), want)
			}
		})
	}
	f(100*time.Second, time.Hour, 100*time.Second)
	f(purgeRestMax, time.Hour, time.Hour)
	f(purgeRestMax, 0, diskLook)
	f(fullDiskLook, 0, fullDiskLook)
}
