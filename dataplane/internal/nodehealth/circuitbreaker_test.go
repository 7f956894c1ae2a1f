package nodehealth

import (
	"fmt"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/internal/http/upstream"
)

// TestCircuitBreaker checks what opens a breaker, how often it allows a probe, and what closes it.
func TestCircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Breakers
		n1, otherAddress := upstream.Target{Node: "n1", Address: "a:1"}, upstream.Target{Node: "n1", Address: "b:1"}
		expectAllowed := func(to upstream.Target, want string) {
			t.Helper()
			may, probes := c.Allow(to)
			if got := fmt.Sprint(may, probes); got != want {
				t.Errorf("after %v: %s, want %s", time.Now(), got, want)
			}
		}
		fail := func(times int, interval time.Duration) (opened int) {
			for range times {
				if c.RecordFailure(n1, false, time.Now()) {
					opened++
				}
				time.Sleep(interval)
			}
			return opened
		}
		if fail(100, time.Millisecond) != 0 { // many, but not for long enough
			t.Error("opened by many failures in a short time")
		}
		time.Sleep(time.Second)
		expectAllowed(n1, "true false")
		c.recordSuccess(n1)
		if c.failing.Load() != 0 || fail(BreakerFailuresMin-1, time.Second) != 0 { // for long enough, but too few
			t.Error("opened by few failures")
		}
		time.Sleep(breakerResetInterval)
		if fail(1, 0) != 0 {
			t.Error("opened by old failures")
		}
		time.Sleep(BreakerTimeout)
		if fail(BreakerFailuresMin, time.Millisecond) != 1 || len(c.OpenNodes()) != 1 {
			t.Error("not opened")
		}
		expectAllowed(n1, "false false")
		expectAllowed(otherAddress, "true false")
		time.Sleep(ProbeInterval)
		expectAllowed(n1, "true true")
		expectAllowed(n1, "false false") // one probe at a time
		time.Sleep(ProbeInterval)
		expectAllowed(n1, "false false")
		time.Sleep(probeTimeout)
		expectAllowed(n1, "true true") // the previous probe had no result
		fail(1, 0)
		expectAllowed(n1, "false false")
		time.Sleep(ProbeInterval)
		expectAllowed(n1, "true true")
		if !c.recordSuccess(n1) || c.recordSuccess(n1) || c.failing.Load() != 0 {
			t.Error("not closed, or twice")
		}
		expectAllowed(n1, "true false")
	})
}

// TestCircuitBreakersRemoved checks that breakers of old targets are removed.
func TestCircuitBreakersRemoved(t *testing.T) {
	var c Breakers
	now := time.Now()
	for i := range 100 {
		c.RecordFailure(upstream.Target{Node: "n1", Address: fmt.Sprint("a:", i)}, false, now)
		c.sweep(now)
		now = now.Add(breakerResetInterval / 4)
	}
	if len(c.nodes) > 5 {
		t.Errorf("there are %d breakers", len(c.nodes))
	}
}

// TestIsLocalError checks that missing resources of this process do not count as failures of a node.
func TestIsLocalError(t *testing.T) {
	f := func(err error, want bool) {
		t.Helper()
		if got := isLocalError(fmt.Errorf("cannot connect: %w", &net.OpError{Op: "dial", Err: err})); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
	f(syscall.EMFILE, true)
	f(syscall.EADDRNOTAVAIL, true)
	f(syscall.ECONNREFUSED, false)
	f(syscall.EHOSTUNREACH, false)
}
