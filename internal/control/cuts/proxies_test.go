package cuts

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestCutOffProxies(t *testing.T) {
	f := func(name string, nodes, proxies int, broken, want string) {
		t.Helper()
		e := evidenceOf(nodes, proxies, broken)
		if got := idsOf(e.cutOffProxies(e.nodes)); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	f("healthy", 3, 2, "", "")
	f("all nodes", 3, 2, "p1>n1 p1>n2 p1>n3", "p1")
	f("most nodes", 3, 3, "p1>n1 p1>n2", "p1")
	f("half of the nodes", 2, 2, "p1>n1", "")
	f("the only node", 1, 2, "p1>n1", "p1")
	f("the only proxy", 3, 1, "p1>n1 p1>n2", "")
	f("the other proxy is silent", 3, 2, "p1>n1 p1>n2 p1>n3 p2?", "")
	f("most proxies", 2, 3, "p1>n1 p1>n2 p2>n1 p2>n2", "")
	f("a node that no proxy reaches does not add to one link", 3, 2, "p1>n3 p2>n3 p1>n1", "")
}

func TestProxyMarks(t *testing.T) {
	s := newSite(t, 3, 2)
	roster := []api.RosterEntry{{ID: "p1", Status: api.ProxyUp}, {ID: "p2", Status: api.ProxyUp}}
	f := func(broken string, length time.Duration, want bool) {
		t.Helper()
		for range length / api.ProxyBeatInterval {
			s.run(broken, api.ProxyBeatInterval)
			due := s.watch.UpdateProxies(roster, s.now)
			if due.CutOff["p1"] != "" || len(due.Reconnected) > 0 {
				roster[0].CutOff = due.CutOff["p1"]
			}
		}
		if got := roster[0].CutOff != ""; got != want {
			t.Errorf("%q for %v: marked: %v", broken, length, got)
		}
	}
	const cut = "p1>n1 p1>n2 p1>n3"
	f(cut, BrokenAfter, false)
	f(cut, time.Minute, true)
	s.expectMarked("")
	if callers := s.watch.BrokenFrom("n1"); !callers.IsZero() {
		t.Errorf("the mark does not explain %+v", callers)
	}
	f("", repairTime-time.Second, true)
	f("", 2*time.Second, false)

	f(cut, 3*time.Second, true)
	s.silent, roster[1].Status = "p2", api.ProxyDown
	f(cut, time.Second, false) // it is the last one
}
