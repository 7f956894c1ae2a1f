//go:build linux

package hosts

import (
	"testing"
	"time"
)

// A narrow link delays packets by what is queued before them, and loses them once its queue is full.
func TestNarrowLink(t *testing.T) {
	var l link
	now := time.Now()
	if at, passed := l.pass(now, 1500); !passed || !at.Equal(now) {
		t.Errorf("without a limit: %v, %v", at.Sub(now), passed)
	}
	l.rate.Store(10_000)
	for i := range 6 {
		if at, passed := l.pass(now, 1000); !passed || at.Sub(now) != time.Duration(i+1)*100*time.Millisecond {
			t.Errorf("packet %d: %v, %v", i, at.Sub(now), passed)
		}
	}
	if _, passed := l.pass(now, 1000); passed {
		t.Error("a full queue takes a packet")
	}
	if at, passed := l.pass(now.Add(time.Second), 1000); !passed || at.Sub(now) != 1100*time.Millisecond {
		t.Errorf("after a pause: %v, %v", at.Sub(now), passed)
	}
}
