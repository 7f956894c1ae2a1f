package keyfiles

import (
	"slices"
	"testing"
	"time"
)

func TestSeries(t *testing.T) {
	// f makes 40 deletions, and returns after which ones a cut has waited. The service stops deleting while one does.
	f := func(d deletion) (waited []int) {
		var s series
		now := time.Unix(1e9, 0)
		for i := 1; i <= 40; i++ {
			d.lastAt = now
			for s.waits(d, now) {
				waited = append(waited, i)
				now = now.Add(deletionQuiet)
			}
		}
		return waited
	}
	if waited := f(deletion{}); len(waited) > 0 {
		t.Errorf("requests that delete a few files have waited at %v", waited)
	}
	if waited := f(deletion{isBetween: true}); !slices.Equal(waited, []int{2, 8, 32}) {
		t.Errorf("deletions just after responses have waited at %v", waited)
	}
	if waited := f(deletion{isMany: true}); len(waited) != 40 {
		t.Errorf("deletions of many files have waited at %v", waited)
	}
	if waited := f(deletion{isUnexplained: true}); len(waited) != int(ownWaitMax/deletionQuiet)+1 {
		t.Errorf("the deletions of a job have waited at %v", waited)
	}
}
