package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestSilentProxy(t *testing.T) {
	fleet, now := NewFleet(), time.Unix(1000, 0)
	beat := func() { _ = fleet.RecordBeat("p1", api.ProxyBeat{Address: "10.0.0.1:80"}, now) }
	f := func(after time.Duration, isRefused bool, listed int, hasEnded bool) {
		t.Helper()
		now = now.Add(after)
		for _, attempt := range fleet.ProxiesToConnect(now) {
			fleet.RecordConnect(attempt, isRefused)
		}
		fleet.Forget(now, true)
		if list := fleet.List(now, api.Version{}); len(list) != listed || listed > 0 && list[0].Ended != hasEnded {
			t.Errorf("the list is %+v", list)
		}
	}
	beat()
	f(0, true, 1, false) // it is up, so the leader does not try
	f(time.Minute, true, 1, true)
	f(2*ProxyForgottenAfter, false, 1, false) // a timeout proves nothing
	f(time.Minute, true, 0, false)

	beat()
	if problem := fleet.Dismiss("p1", now); problem == nil || problem.Code != api.CodeConflict {
		t.Errorf("a proxy that is up: %v", problem)
	}
	now = now.Add(time.Minute)
	late := fleet.ProxiesToConnect(now)[0]
	beat()
	fleet.RecordConnect(late, true)
	f(time.Second, false, 1, false)
	if problem := fleet.Dismiss("p1", now); problem != nil || len(fleet.Roster(now)) > 0 || fleet.Dismiss("p1", now).Code != api.CodeNotFound {
		t.Errorf("got %v, and the roster %v", problem, fleet.Roster(now))
	}
}
