package liveness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestCrash: a node whose address refuses connections is down before its ttl has passed, unless it sends a beat.
func TestCrash(t *testing.T) {
	node := Node{ID: "n1", Status: api.NodeUp, TTL: 2 * time.Second, FailsOver: true}
	f := func(name string, subject Node, lines, want string) {
		t.Helper()
		if got := script(subject, lines); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	f("its process has ended", node, "1 beat\n2 refused\n301\n302\n900\n3000", "302:down")
	f("it starts again at once", node, "1 beat\n2 refused\n200 register\n201 beat\n302\n400 beat", "")
	f("it starts again when it is down", node, "1 beat\n2 refused\n302\n900 register\n901 beat\n1000 refused\n1300", "302:down 1300:down")
	f("a firewall refuses the leader", node, "1 beat\n2 refused\n250 beat\n302\n500 beat\n550 refused\n750 beat\n850\n1000 beat", "")
	f("behind a firewall, again with a late beat", node, "1 beat\n2 refused\n290 beat\n300 refused\n600\n899\n950 beat", "")
	f("behind a firewall, with a beat that is too late", node, "1 beat\n2 refused\n400\n500 beat\n800 beat", "400:down 500:up")
	f("a later attempt succeeds", node, "1 beat\n2 refused\n250 accepted\n302\n1000\n1001\n2001", "1001:suspect 2001:down")
	f("a second refusal does not restart the wait", node, "1 beat\n2 refused\n250 refused\n302", "302:down")
	f("the leader was suspended", node, "1 beat\n2 refused\n5000 stall\n5400", "")
	f("a new leader", node, "0\n1 refused\n301\n999\n1000", "1000:down")
	patient := node
	patient.TTL = time.Minute
	f("a new leader, and a long ttl", patient, "0\n1 refused\n301\n999\n1000", "1000:down")
	node.FailsOver = false
	f("it alone has some slots", node, "1 beat\n2 refused\n302\n1000\n1001\n2001", "1001:suspect 2001:down")
}

// TestNodesToConnect: the leader tries to connect to a node once at a time, and not more often than connectInterval.
func TestNodesToConnect(t *testing.T) {
	tracker := NewTracker(start)
	tracker.RecordBeat("n1", start, nil)
	f := func(after time.Duration, want string) {
		t.Helper()
		if got := fmt.Sprint(tracker.NodesToConnect(start.Add(after))); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	report := func() {
		tracker.RecordDisconnected("n1")
		tracker.RecordDisconnected("unknown")
	}
	f(0, "[]")
	report()
	report()
	f(time.Second, "[n1]")
	f(time.Second, "[]")
	report()
	f(2*time.Second, "[]") // the first attempt is still in progress
	tracker.RecordConnect("n1", "", true, start.Add(2*time.Second))
	f(2*time.Second, "[n1]")
	report()
	tracker.RecordConnect("n1", "", true, start.Add(2*time.Second))
	f(2*time.Second+connectInterval-1, "[]")
	f(2*time.Second+connectInterval, "[n1]")
	if !tracker.Refuses("n1") || tracker.Refuses("unknown") {
		t.Error("only n1 refuses connections")
	}
}

// TestRefusalOfFormerProcess: an attempt to connect that began before the node registered again says nothing about its new
// process.
func TestRefusalOfFormerProcess(t *testing.T) {
	tracker := NewTracker(start)
	node := Node{ID: "n1", Session: "1-2", Status: api.NodeUp, TTL: 2 * time.Second, FailsOver: true}
	tracker.Transitions([]Node{node}, start)
	tracker.RecordConnect("n1", "1-1", true, start)
	if tracker.Refuses("n1") {
		t.Error("the new process refuses connections")
	}
}

// TestEnded: a transition says whether the process has ended, but not of one that stopped as intended or is only silent.
func TestEnded(t *testing.T) {
	f := func(name string, failsOver bool, prepare func(*Tracker), want bool) {
		t.Helper()
		tracker := NewTracker(start)
		tracker.RecordBeat("n1", start.Add(1), nil)
		prepare(tracker)
		node := Node{ID: "n1", Status: api.NodeUp, TTL: 2 * time.Second, FailsOver: failsOver}
		due := tracker.Transitions([]Node{node}, start.Add(3*time.Second))
		if len(due) != 1 || due[0].Status != api.NodeDown || due[0].Ended != want {
			t.Errorf("%s: %+v", name, due)
		}
	}
	refuse := func(tracker *Tracker) { tracker.RecordConnect("n1", "", true, start.Add(2)) }
	f("crashed", true, refuse, true)
	f("crashed with the only copy of a slot", false, refuse, true)
	f("silent", true, func(*Tracker) {}, false)
	f("stopped", true, func(tracker *Tracker) { refuse(tracker); tracker.RecordStop("n1", "") }, false)
}
