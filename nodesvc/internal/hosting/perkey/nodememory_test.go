package perkey

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleProgramsYieldMemory(t *testing.T) {
	f := func(total, free uint64, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			r := &roster{tokens: make(map[string]*activation)}
			add := func(name string, unused time.Duration) *activation {
				a := &activation{ready: make(chan struct{}), entry: entry{memory: 10, lastUsed: time.Now().Add(-unused)}}
				a.stopping, a.stop = context.WithCancel(t.Context())
				close(a.ready)
				r.tokens[name] = a
				return a
			}
			add("recent", time.Second)
			add("old", time.Minute)
			add("older", 2*time.Minute)
			add("streaming", time.Hour).entry.visits = 1
			add("always", time.Hour).entry.staysAwake = true
			r.yieldMemory(total, free)
			r.yieldMemory(total, free) // the programs are still stopping
			for name, a := range r.tokens {
				if isStopped := a.stopping.Err() != nil; isStopped != slices.Contains(want, name) {
					t.Errorf("%d of %d bytes are free, and %s is stopped: %v", free, total, name, isStopped)
				}
			}
		})
	}
	f(0, 0) // not known
	f(1000, 200)
	f(1000, 195, "older")
	f(1000, 0, "older", "old")
}
