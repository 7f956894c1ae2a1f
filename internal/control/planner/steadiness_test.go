package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func (w *world) setStatus(id api.NodeID, status api.NodeStatus) {
	w.t.Helper()
	transition := ringstate.Transition{Node: id, Session: w.state.Nodes.Get(id).Session, Status: status, Silent: status == api.NodeDown}
	w.apply(ringstate.Status{Transitions: []ringstate.Transition{transition}})
}

func TestSteadiness(t *testing.T) {
	w := newManaged(t, 2, 3)
	var steadiness Steadiness
	f := func(status api.NodeStatus, lasts time.Duration, want int) {
		t.Helper()
		w.setStatus("n1", status)
		steadiness.Due(w.state, policy, w.now)
		w.now = w.now.Add(lasts)
		if got := steadiness.Due(w.state, policy, w.now); len(got) != want {
			t.Errorf("got %v", got)
		}
	}
	f(api.NodeUp, time.Hour, 0)
	f(api.NodeDown, time.Hour, 0)
	f(api.NodeUp, 9*policy.Delay, 0)
	f(api.NodeSuspect, policy.Delay, 0)
	f(api.NodeUp, 9*policy.Delay, 0)
	f(api.NodeUp, policy.Delay, 1)
}

func TestJoinBesideAbsentNodeBecomesEven(t *testing.T) {
	w := newManaged(t, 2, 2)
	w.setStatus("n1", api.NodeDown)
	w.join("n3", "")
	w.now = w.now.Add(policy.Delay)
	w.settle()
	w.setStatus("n1", api.NodeUp)
	w.now = w.now.Add(policy.Delay)
	w.settle()
	_, primaries := w.wanted()
	for id, count := range primaries {
		if count < 85 || count > 86 {
			t.Errorf("%s is to be the primary of %d slots", id, count)
		}
	}
}
