package cuts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestTestimony(t *testing.T) {
	node := []api.NodeID{"n1"}
	served := api.ProxyBeat{Checks: &api.LinkChecks{Reached: node, Served: node}}
	accepted := api.ProxyBeat{Checks: &api.LinkChecks{Reached: node}} // by the kernel of a server that hangs
	unreached := api.ProxyBeat{Checks: &api.LinkChecks{Unreached: node}}
	refused := api.ProxyBeat{Troubles: []api.NodeErrors{{Node: "n1", Connects: 1, Refused: true}}}
	// f returns the testimony of some proxies, some time after the leader has first failed to connect. The leader has led for a minute.
	f := func(after time.Duration, want Testimony, beats ...api.ProxyBeat) {
		t.Helper()
		w, now, nodes := NewWatch(repairTime), time.Unix(1e9, 0), []Node{{ID: "n1", BeatGapMax: time.Second}}
		w.Update(nodes, now.Add(-time.Minute))
		w.Update(nodes, now.Add(-time.Minute/2))
		w.updated = now.Add(after) // the leader has not paused since
		w.RecordCheck("n1", true, now)
		now = now.Add(after)
		for i, beat := range beats {
			w.RecordProxy(api.ProxyID(fmt.Sprint("p", i)), beat, now)
		}
		w.Update(nodes, now)
		if got := w.Testimony("n1", now); got != want || !slices.Contains(w.ToCheck(), "n1") {
			t.Errorf("after %v, %d proxies testify %d, want %d; they are to check %v", after, len(beats), got, want, w.ToCheck())
		}
	}
	f(0, Unconfirmed)
	f(0, Awaited, api.ProxyBeat{})
	f(0, Awaited, accepted)
	f(proxyReportMax, Unconfirmed, accepted)
	f(time.Hour, Serves, served)
	f(time.Hour, Serves, served, unreached)
	f(0, Unconfirmed, served, unreached, unreached)
	f(0, Unconfirmed, served, served, refused)
}

func TestNewLeaderAwaitsProxies(t *testing.T) {
	w, now := NewWatch(repairTime), time.Unix(1e9, 0)
	w.Update([]Node{{ID: "n1", BeatGapMax: time.Second}}, now)
	w.RecordCheck("n1", true, now)
	if got := w.Testimony("n1", now); got != Awaited {
		t.Errorf("before any proxy could send a beat, the testimony is %d", got)
	}
}

// TestGapInTheTestimony: proxies whose beats are late for a moment, or a leader that pauses, take no node down.
func TestGapInTheTestimony(t *testing.T) {
	node := []api.NodeID{"n1"}
	w, now, nodes := NewWatch(repairTime), time.Unix(1e9, 0), []Node{{ID: "n1", BeatGapMax: time.Second}}
	f := func(lasts time.Duration, isBeating bool, want Testimony) {
		t.Helper()
		var got Testimony
		for end := now.Add(lasts); now.Before(end); now = now.Add(api.ProxyBeatInterval) {
			w.Update(nodes, now)
			w.RecordCheck("n1", true, now)
			if isBeating {
				w.RecordProxy("p1", api.ProxyBeat{Checks: &api.LinkChecks{Reached: node, Served: node}}, now)
			}
			got = w.Testimony("n1", now)
		}
		if got != want {
			t.Errorf("after %v, the testimony is %d, want %d", lasts, got, want)
		}
	}
	f(time.Minute, true, Serves)
	f(1500*time.Millisecond, false, Awaited)
	f(time.Second, true, Serves)
	now = now.Add(10 * time.Second)
	f(time.Second, false, Awaited)
	f(2*proxyReportMax, false, Unconfirmed)
}
