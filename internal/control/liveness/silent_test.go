package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestOnlyUnexplainedAbsenceIsSilent(t *testing.T) {
	began := time.Unix(1000, 0)
	now := began.Add(api.TTLDefault)
	f := func(record func(*Tracker), want bool) {
		t.Helper()
		tracker, nodes := NewTracker(began), []Node{{ID: "n1", Session: "1-1", Status: api.NodeUp, TTL: api.TTLDefault}}
		tracker.Transitions(nodes, began)
		record(tracker)
		due := tracker.Transitions(nodes, now)
		if len(due) != 1 || due[0].Status != api.NodeDown || due[0].Silent != want {
			t.Errorf("got %+v", due)
		}
	}
	f(func(*Tracker) {}, true)
	f(func(tracker *Tracker) { tracker.RecordStop("n1", "") }, false)
	f(func(tracker *Tracker) { tracker.RecordConnect("n1", "1-1", true, now) }, false)
	f(func(tracker *Tracker) { tracker.RecordUnhealthy("n1", "its service restarts", now) }, false)
}

// A node that is down because it is cut off stays down although it sends beats, and is not silent.
func TestCutOffNodeIsDown(t *testing.T) {
	tracker := NewTracker(start)
	now := start.Add(time.Second)
	tracker.RecordBeat("n1", now, nil)
	node := Node{ID: "n1", Status: api.NodeUp, TTL: api.TTLDefault, CutOff: "no proxy reaches it"}
	got := tracker.Transitions([]Node{node}, now)
	if len(got) != 1 || got[0].Status != api.NodeDown || got[0].Silent || got[0].Reason != "it is cut off: no proxy reaches it" {
		t.Errorf("got %+v", got)
	}
	node.Status, node.CutOff = api.NodeDown, ""
	got = tracker.Transitions([]Node{node}, now)
	if len(got) != 1 || got[0].Status != api.NodeUp {
		t.Errorf("after the repair: got %+v", got)
	}
}
