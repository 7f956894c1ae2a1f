package controlplane

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// TestSlowCommitIsNoSuspension: a long round of tasks restarts the nodes' timeouts only if nothing else has run meanwhile.
func TestSlowCommitIsNoSuspension(t *testing.T) {
	const round = 5 * stallMax
	f := func(processRuns bool, want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			l := &pauseWatch{logger: slog.New(slog.DiscardHandler), awake: time.Now()}
			service := newTrackers(1, nil, time.Now())
			l.cover(service)
			if processRuns {
				go l.watchSuspensions(t.Context())
			}
			time.Sleep(round)
			if got := service.leadingFor(l.noticeSuspension()); got != want {
				t.Errorf("the timeouts have run for %v, want %v", got, want)
			}
		})
	}
	f(true, round)
	f(false, 0)
}

// TestShortSuspensionBlamesNoProxy: the leader could not receive beats, so their absence proves nothing.
func TestShortSuspensionBlamesNoProxy(t *testing.T) {
	const silence = api.ProxyDownAfter + 100*time.Millisecond
	f := func(suspended time.Duration, want string) {
		synctest.Test(t, func(t *testing.T) {
			l := &pauseWatch{logger: slog.New(slog.DiscardHandler), awake: time.Now()}
			service := newTrackers(1, nil, time.Now())
			l.cover(service)
			proxies := service.proxies
			if problem := proxies.RecordBeat("p1", api.ProxyBeat{Address: "10.0.0.1:80"}, time.Now()); problem != nil {
				t.Fatal(problem)
			}
			proxies.RosterChanged(time.Now())
			for range (silence - suspended) / taskInterval {
				time.Sleep(taskInterval)
				l.noticeSuspension()
			}
			time.Sleep(suspended)
			if got := proxies.Roster(l.noticeSuspension())[0].Status; got != want {
				t.Errorf("after a suspension of %v, the proxy is %s, want %s", suspended, got, want)
			}
		})
	}
	f(0, api.ProxyDown)
	f(600*time.Millisecond, api.ProxyUp)
	f(silence, api.ProxyUp)
}
