package liveness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// script applies lines of "<ms> <event>" to a tracker of one node. It returns the transitions that were due after each event.
func script(subject Node, lines string) string {
	tracker := NewTracker(start)
	var seen []string
	for line := range strings.Lines(lines) {
		var ms int
		var event string
		if count, _ := fmt.Sscanf(line, "%d %s", &ms, &event); count == 0 {
			continue
		}
		now := start.Add(time.Duration(ms) * time.Millisecond)
		switch event {
		case "beat":
			tracker.RecordBeat(subject.ID, now, nil)
		case "unhealthy":
			tracker.RecordUnhealthy(subject.ID, "the disk hangs", now)
		case "stop":
			tracker.RecordStop(subject.ID, subject.Session)
		case "register": // the state changes before RecordBeat is called
			subject.Session, subject.Status = api.SessionID(fmt.Sprint("1-", ms)), api.NodeUp
		case "stall":
			tracker.ResetTimers(now)
		case "healthy":
			tracker.RecordProbe(subject.ID, subject.Session, Probe{}, now)
		case "failed":
			tracker.RecordProbe(subject.ID, subject.Session, Probe{Failure: "503"}, now)
		case "unreachable":
			tracker.RecordProbe(subject.ID, subject.Session, Probe{Failure: "no response", Unreachable: true}, now)
		case "closed":
			tracker.RecordProbe(subject.ID, subject.Session, Probe{Failure: "refused", Unreachable: true, Refused: true}, now)
		case "refused":
			tracker.RecordConnect(subject.ID, subject.Session, true, now)
		case "accepted":
			tracker.RecordConnect(subject.ID, subject.Session, false, now)
		}
		for _, transition := range tracker.Transitions([]Node{subject}, now) {
			subject.Status = transition.Status
			seen = append(seen, fmt.Sprintf("%d:%s", ms, transition.Status))
		}
	}
	return strings.Join(seen, " ")
}

func TestTransitions(t *testing.T) {
	beating := Node{ID: "n1", Status: api.NodeUp, TTL: 2 * time.Second}
	down := beating
	down.Status = api.NodeDown
	static := Node{ID: "n1", Status: api.NodeUp, Static: true}
	checked := Node{ID: "n1", Status: api.NodeUp, Static: true, Failures: 3}
	f := func(name string, subject Node, lines, want string) {
		t.Helper()
		if got := script(subject, lines); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	f("beats", beating, "0 beat\n900 beat\n1800 beat\n2700", "")
	f("silence", beating, "0 beat\n999\n1000\n1999\n2000\n9000", "1000:suspect 2000:down")
	f("recovers", beating, "0 beat\n1500\n1600 beat", "1500:suspect 1600:up")
	f("comes back", beating, "0 beat\n2500\n4000 beat", "2500:down 4000:up")
	f("a new leader waits a whole ttl", beating, "1999\n2000", "1999:suspect 2000:down")
	f("a new leader keeps nodes down", down, "0\n5000", "")
	f("the leader was suspended", beating, "0 beat\n5000 stall\n5900\n6000\n7000", "6000:suspect 7000:down")
	f("the leader was suspended, the node stays down", down, "0\n5000 stall\n9000", "")
	f("is unhealthy", beating, "0 beat\n500 unhealthy\n1000 unhealthy\n2000 unhealthy\n2100 beat", "1000:suspect 2000:down 2100:up")
	f("stops", beating, "0 beat\n100 stop\n200\n300 beat", "100:down 300:up")
	f("registers, without a heartbeat yet", beating, "0 beat\n1500\n5000\n9000 register\n9999\n10000\n11000", "1500:suspect 5000:down 10000:suspect 11000:down")
	f("registers after it stopped", beating, "0 beat\n100 stop\n200 register\n300 beat", "100:down")
	f("registers with a new leader", down, "0\n3000 register\n3900\n4100", "4100:suspect")
	f("static", static, "0\n99999", "")
	f("check fails", checked, "0 healthy\n1 failed\n2 failed\n3 failed\n4 failed\n5 healthy", "1:suspect 3:down 5:up")
	f("check not run yet", checked, "0\n99999", "")
	f("down by check stays down until healthy", Node{ID: "n1", Status: api.NodeDown, Static: true, Failures: 3}, "0 failed\n1 healthy", "1:up")
}

// TestCorrectedCheck: a node that registers again is not judged by the checks of its former session.
func TestCorrectedCheck(t *testing.T) {
	checked := Node{ID: "n1", Status: api.NodeUp, Static: true, Failures: 2}
	f := func(lines, want string) {
		t.Helper()
		if got := script(checked, lines); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("0 failed\n1 failed\n2 register\n3\n4 healthy", "0:suspect 1:down")
	f("0 failed\n1 failed\n2 register\n3\n4 failed\n5 failed", "0:suspect 1:down 4:suspect 5:down")
}

func TestLeaderCannotConnect(t *testing.T) {
	f := func(subject Node, lines, want string) {
		t.Helper()
		subject.ID, subject.Static, subject.Failures, subject.Status = "n1", true, 2, cmp.Or(subject.Status, api.NodeUp)
		if got := script(subject, lines); got != want {
			t.Errorf("%+v: got %q, want %q", subject, got, want)
		}
	}
	f(Node{}, "0 closed\n1 closed", "0:suspect 1:down")
	f(Node{FailsOver: true}, "0 closed", "0:down")
	f(Node{FailsOver: true}, "0 unreachable\n1 unreachable", "0:suspect 1:down")
	f(Node{FailsOver: true, Proxies: cuts.Awaited}, "0 closed\n1 closed", "0:suspect")
	f(Node{FailsOver: true, Proxies: cuts.Serves}, "0 closed\n1 unreachable\n2 unreachable", "")
	f(Node{Proxies: cuts.Serves}, "0 failed\n1 failed", "0:suspect 1:down")
	f(Node{Proxies: cuts.Serves, Status: api.NodeDown}, "0 unreachable", "")
	f(Node{Proxies: cuts.Serves, Status: api.NodeSuspect, Unchecked: true}, "0 unreachable\n1 unreachable", "1:down")
}

func TestLastBeat(t *testing.T) {
	tracker := NewTracker(start)
	if _, _, known := tracker.LastBeat("n1", start); known {
		t.Fatal("a node without heartbeats has a last one")
	}
	tracker.RecordBeat("n1", start.Add(time.Second), &api.Load{Keys: 3})
	ago, load, known := tracker.LastBeat("n1", start.Add(3*time.Second))
	if !known || ago != 2*time.Second || load.Keys != 3 {
		t.Fatalf("got %v %v %v", ago, load, known)
	}
	tracker.Forget(func(api.NodeID) bool { return false })
	if _, _, known := tracker.LastBeat("n1", start); known {
		t.Fatal("a forgotten node has a last heartbeat")
	}
}

// TestUnhealthy: the reason why a node cannot serve is known until it is healthy, or silent for its ttl.
func TestUnhealthy(t *testing.T) {
	tracker, node := NewTracker(start), Node{ID: "n1", Status: api.NodeUp, TTL: 2 * time.Second}
	f := func(after time.Duration, want string) {
		t.Helper()
		if got := tracker.Unhealthy("n1", node.TTL, start.Add(after)); got != want {
			t.Errorf("after %v: got %q, want %q", after, got, want)
		}
	}
	f(0, "")
	tracker.RecordUnhealthy("n1", "the disk hangs", start.Add(time.Second))
	f(time.Second, "the disk hangs")
	f(3*time.Second, "")
	if due := tracker.Transitions([]Node{node}, start.Add(2*time.Second)); len(due) != 1 || due[0].Reason != "it is unhealthy: the disk hangs" {
		t.Errorf("got %+v", due)
	}
	tracker.RecordBeat("n1", start.Add(2*time.Second), nil)
	f(2*time.Second, "")
}

// TestStopping: a node that will stop soon is up until it stops.
func TestStopping(t *testing.T) {
	start := time.Unix(0, 0)
	tracker := NewTracker(start)
	if tracker.Stopping("n1") {
		t.Error("an unknown node stops")
	}
	tracker.RecordBeat("n1", start.Add(time.Second), nil)
	tracker.RecordStopping("n1", true)
	node := Node{ID: "n1", Status: api.NodeUp, TTL: time.Second}
	if due := tracker.Transitions([]Node{node}, start.Add(time.Second)); !tracker.Stopping("n1") || len(due) != 0 {
		t.Errorf("stopping %v, transitions %+v", tracker.Stopping("n1"), due)
	}
}

func TestFleet(t *testing.T) {
	fleet := NewFleet()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	version := api.Version{Generation: 1, Number: 10}
	fleet.RecordBeat("p2", api.ProxyBeat{Address: "127.0.0.1:2", Version: api.Version{Generation: 1, Number: 7}}, at(0))
	fleet.RecordBeat("p1", api.ProxyBeat{Address: "127.0.0.1:1", Version: version, Leaving: true}, at(500))
	var got []string
	for _, proxy := range fleet.List(at(900), version) {
		got = append(got, fmt.Sprintf("%s %s %d", proxy.ID, proxy.Status, proxy.Lag))
	}
	if want := []string{"p1 draining 0", "p2 down 3"}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	fleet.Forget(at(0).Add(ProxyForgottenAfter+time.Millisecond), false)
	if list := fleet.List(at(0), version); len(list) != 1 {
		t.Fatalf("got %v", list)
	}
}

// TestNewNodeIsNotSilent: the state contains a new registration before RecordBeat is called.
func TestNewNodeIsNotSilent(t *testing.T) {
	tracker := NewTracker(start)
	tracker.Transitions(nil, start)
	later := start.Add(time.Hour)
	joined := []Node{{ID: "n1", Session: "1-7", Status: api.NodeUp, TTL: 2 * time.Second}}
	if due := tracker.Transitions(joined, later); len(due) > 0 {
		t.Errorf("a node that has just registered: %+v", due)
	}
	if due := tracker.Transitions(joined, later.Add(2*time.Second)); len(due) != 1 || due[0].Status != api.NodeDown {
		t.Errorf("a node that was silent since: %+v", due)
	}
}

func TestSilent(t *testing.T) {
	tracker := NewTracker(start)
	f := func(after time.Duration, want bool) {
		t.Helper()
		if got := tracker.Silent("n1", time.Second, start.Add(after)); got != want {
			t.Errorf("after %v: silent %v, want %v", after, got, want)
		}
	}
	f(999*time.Millisecond, false) // this leader has not waited long enough
	f(time.Second, true)
	tracker.RecordBeat("n1", start.Add(2*time.Second), nil)
	f(2999*time.Millisecond, false)
	f(3*time.Second, true)
	tracker.RecordStop("n1", "")
	f(2*time.Second, true)
}

// TestFleetListsNodeErrors: the errors that a proxy reports are listed until the proxy is down.
func TestFleetListsNodeErrors(t *testing.T) {
	fleet := NewFleet()
	fleet.RecordBeat("p1", api.ProxyBeat{Address: "127.0.0.1:1", Troubles: []api.NodeErrors{{Node: "n1", Connects: 7, GivenUp: true}}}, start)
	f := func(after time.Duration, want string) {
		t.Helper()
		if got := fmt.Sprint(fleet.List(start.Add(after), api.Version{})[0].Troubles); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "[{n1 7 0 0 false true}]")
	f(2*api.ProxyDownAfter, "[]")
}

// TestFleetListsFloatingAddresses: a proxy that is down has none, but is still configured with them.
func TestFleetListsFloatingAddresses(t *testing.T) {
	fleet := NewFleet()
	fleet.RecordBeat("p1", api.ProxyBeat{
		Address: "127.0.0.1:1", FloatingAddresses: []string{"10.0.0.100"}, FloatingStandby: []api.StandbyAddress{{Address: "10.0.0.101", Fault: "no link"}},
	}, start)
	f := func(after time.Duration, want string) {
		t.Helper()
		proxy := fleet.List(start.Add(after), api.Version{})[0]
		if got := fmt.Sprint(proxy.FloatingAddresses, proxy.FloatingStandby); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "[10.0.0.100] [{10.0.0.101 no link}]")
	f(2*api.ProxyDownAfter, "[] [{10.0.0.100 } {10.0.0.101 }]")
}

// TestStopRightAfterRegistration: a node may stop before the leader's first look at its session. An earlier session's stop does not count.
func TestStopRightAfterRegistration(t *testing.T) {
	for stoppedIn, isDown := range map[api.SessionID]bool{"1-1": false, "1-2": true} {
		tracker := NewTracker(start)
		tracker.Transitions(nil, start)
		tracker.RecordStop("n1", stoppedIn)
		due := tracker.Transitions([]Node{{ID: "n1", Session: "1-2", Status: api.NodeUp, TTL: time.Minute}}, start)
		if isDown != (len(due) == 1 && due[0].Left) {
			t.Errorf("after a stop of session %s: %+v", stoppedIn, due)
		}
	}
}
