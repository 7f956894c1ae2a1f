package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestChallengeOfNode(t *testing.T) {
	const ttl = api.TTLDefault
	none := new(uint64)
	up, down := Node{ID: "n1", Status: api.NodeUp, TTL: ttl}, Node{ID: "n1", Status: api.NodeDown, TTL: ttl}
	f := func(name string, end func(*Tracker) (downAt time.Time)) {
		t.Run(name, func(t *testing.T) {
			tracker := NewTracker(start)
			now := end(tracker)
			expect := func(what string, node Node, repeated *uint64, want bool) {
				t.Helper()
				if tracker.Believes(node, repeated, now) != want {
					t.Errorf("%s: believed is not %v", what, want)
				}
			}
			expect("a node that is not down", up, none, true)
			expect("a sender without challenges", down, nil, true)
			expect("a late beat", down, none, false)
			expect("another late beat", down, new(uint64(7)), false)

			first := tracker.Challenge("n1")
			now = now.Add(ttl)
			expect("a late beat that repeats the number", down, &first, false)
			expect("the new number", down, new(tracker.Challenge("n1")), true)

			tracker.RecordBeat("n1", now, nil)
			expect("the next beat, while the node is still down", down, none, true)
			if number := tracker.Challenge("n1"); number != 0 {
				t.Errorf("the challenge %d remains", number)
			}
		})
	}
	beaten := start.Add(time.Second)
	f("new leader", func(*Tracker) time.Time { return start.Add(time.Millisecond) })
	f("silent", func(tracker *Tracker) time.Time {
		tracker.RecordBeat("n1", beaten, nil)
		return beaten.Add(ttl)
	})
	f("crashed", func(tracker *Tracker) time.Time {
		tracker.RecordBeat("n1", beaten, nil)
		tracker.RecordConnect("n1", "", true, beaten)
		return beaten.Add(RefusalWait)
	})
	f("stopped", func(tracker *Tracker) time.Time {
		tracker.RecordBeat("n1", beaten, nil)
		tracker.RecordStop("n1", "")
		return beaten
	})
}

func TestChallengeOfProxy(t *testing.T) {
	fleet, beat := NewFleet(), api.ProxyBeat{Address: "p1:1", Challenge: new(uint64)}
	if !fleet.Believes("p1", beat, start) || fleet.RecordBeat("p1", beat, start) != nil || !fleet.Believes("p1", beat, start) {
		t.Fatal("a new proxy is not believed")
	}
	later := start.Add(2 * api.ProxyDownAfter)
	if fleet.Believes("p1", beat, later) {
		t.Error("a late beat is believed")
	}
	beat.Challenge = new(fleet.Challenge("p1"))
	if !fleet.Believes("p1", beat, later) || fleet.RecordBeat("p1", beat, later) != nil || fleet.Challenge("p1") != 0 {
		t.Error("the proxy cannot return")
	}
}
