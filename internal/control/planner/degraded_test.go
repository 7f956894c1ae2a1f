package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestDegraded(t *testing.T) {
	times := ReplaceTimes{Any: 10 * time.Minute}
	f := func(w *world, want string, wantWarn bool) {
		t.Helper()
		got := ""
		found, warn := Degraded(w.state, times, nil, w.now)
		if found != nil {
			got = found.Summary
		}
		if got != want || warn != wantWarn {
			t.Errorf("got  %q, warn %v\nwant %q, warn %v", got, warn, want, wantWarn)
		}
	}

	w := newManaged(t, 2, 4)
	f(w, "", false)
	w.down("n4")
	f(w, "128 slots have 1 copy, instead of 2, because n4 is down; other nodes copy these slots from 1970-01-01T00:26:43Z on", false)
	times.LastCopy = time.Minute
	f(w, "128 slots have 1 copy, instead of 2, because n4 is down; other nodes copy these slots from 1970-01-01T00:17:43Z on", false)
	times.LastCopy = 0
	w.now = w.now.Add(warnAfter)
	f(w, "128 slots have 1 copy, instead of 2, because n4 is down; other nodes copy these slots from 1970-01-01T00:26:43Z on", true)
	w.apply(ringstate.Maintenance{Node: "n4", For: api.Duration(time.Hour)})
	f(w, "128 slots have 1 copy, instead of 2, because n4 is down; other nodes copy these slots from 1970-01-01T01:17:13Z on", false)
	w.apply(ringstate.Maintenance{Node: "n4"})
	w.apply(ringstate.MarkOut{Node: "n4", Session: w.state.Nodes.Get("n4").Session})
	w.settle()
	f(w, "128 slots have 1 copy, instead of 2; nodes are copying them", false)
	found, warn := Degraded(w.state, times, map[api.NodeID][]api.NodeID{"n3": {"n1"}}, w.now)
	if found.Blocked != "n1 cannot connect to n3" || !warn {
		t.Errorf("with a broken link: %q, warn %v", found.Summary, warn)
	}
	level := w.state.Level
	w.state.Level = clusterinfo.CutsLevel
	w.apply(ringstate.MarkCutOff{CutOff: map[api.NodeID]string{"n2": "no node reaches it"}})
	f(w, "128 slots have 1 copy, instead of 2; not all copies can be made: n2 is cut off", true)
	w.apply(ringstate.MarkCutOff{Reconnected: []api.NodeID{"n2"}})
	w.state.Level = level

	w = newManaged(t, 3, 3)
	w.down("n1")
	f(w, "256 slots have 2 copies, instead of 3, because n1 is down; not all copies can be made: only 2 nodes are up for 3 replicas", false)
	w.down("n2")
	w.now = w.now.Add(warnAfter)
	f(w, "256 slots have 1 copy, instead of 3, because n1, n2 are down; not all copies can be made: only 1 node is up for 3 replicas", true)

	w = newManaged(t, 2, 1) // the cluster was founded for more nodes
	f(w, "256 slots have 1 copy, instead of 2; not all copies can be made: only 1 node is up for 2 replicas", true)

	f(newManaged(t, 1, 2), "", false)
}
