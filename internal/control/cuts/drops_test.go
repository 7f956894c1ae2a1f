package cuts

import (
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// dropOf returns what a primary asks while links are broken.
func (s *site) dropOf(broken string, primary, follower api.NodeID) Drop {
	heard := len(s.nodes) - 1 - len(evidenceOf(len(s.nodes), s.proxies, broken).brokenPeers()[primary])
	if slices.ContainsFunc(s.nodes, func(node Node) bool { return node.ID != primary && string(node.ID) == s.silent }) {
		heard = max(heard-1, 0)
	}
	return Drop{Primary: primary, Follower: follower, PeersHeard: &heard}
}

// timeToDrop returns how long a drop is delayed. It is -1 if the primary is marked first. event gets the time so far before each beat.
func (s *site) timeToDrop(broken string, primary, follower api.NodeID, event func(time.Duration)) time.Duration {
	began := s.now
	for s.watch.DelaysDrop(s.dropOf(broken, primary, follower), s.now) {
		event(s.now.Sub(began))
		s.run(broken, api.NodeBeatInterval)
		if s.watch.nodes[primary].IsCutOff {
			return -1
		}
	}
	return s.now.Sub(began)
}

func TestDelaysDrop(t *testing.T) {
	f := func(name, broken, silent string, primary, follower api.NodeID, want time.Duration) {
		t.Helper()
		s := newSite(t, 3, 1)
		s.silent = silent
		s.run("", time.Second) // no process has noticed the cut yet
		if took := s.timeToDrop(broken, primary, follower, func(time.Duration) {}); took != want {
			t.Errorf("%s: the delay is %v, want %v", name, took, want)
		}
	}
	f("a frozen follower", "", "n2", "n1", "n2", 0)
	f("a follower whose disk hangs", "", "", "n1", "n2", api.LinkCheckInterval)
	f("one link", "n1>n2", "", "n1", "n2", api.LinkCheckInterval)
	f("the follower is cut off", withoutN3, "", "n1", "n3", api.LinkCheckInterval)
	f("the primary is cut off", withoutN3, "", "n3", "n1", -1)
	f("only the proxies can tell", "n1>n2 p1>n2", "", "n2", "n1", -1)
	f("no node reaches another", "n1>n2 n1>n3 n2>n3", "", "n1", "n2", BrokenAfter+api.NodeBeatInterval)
}

// TestCutOffPrimaryDropsNoFollower: neither an election nor a pause of any node is evidence, whenever it begins.
func TestCutOffPrimaryDropsNoFollower(t *testing.T) {
	for _, broken := range []string{withoutN3, withoutN3 + " p1>n3"} {
		for at := time.Duration(0); at < 3*time.Second; at += api.NodeBeatInterval {
			for _, fault := range []string{"election", "n1", "n2", "n3", "p1"} {
				s := newSite(t, 3, 1)
				s.run("", time.Second)
				if at == 0 && fault != "election" {
					s.silent = fault
					s.run("", time.Second)
				}
				took := s.timeToDrop(broken, "n3", "n1", func(passed time.Duration) {
					s.silent = ""
					if isOn := passed >= at && passed < at+1500*time.Millisecond; isOn {
						s.silent = fault
					}
					if passed == at && fault == "election" {
						s.watch = NewWatch(repairTime)
					}
				})
				if took >= 0 {
					t.Errorf("%q with %s after %v: the follower is dropped after %v", broken, fault, at, took)
				}
			}
		}
	}
}

// TestNoProxyIsNoEvidence: a primary may hear peers that do not hear it.
func TestNoProxyIsNoEvidence(t *testing.T) {
	s := newSite(t, 3, 0)
	s.run("", time.Second)
	if took := s.timeToDrop("", "n1", "n2", func(time.Duration) {}); took != BrokenAfter {
		t.Errorf("the delay is %v", took)
	}
}

func TestDropWaitsForNoVerdictForever(t *testing.T) {
	s := newSite(t, 3, 0)
	s.run("", time.Second)
	began := s.now
	for s.watch.DelaysDrop(s.dropOf(withoutN3, "n3", "n1"), s.now) {
		s.run(withoutN3, api.NodeBeatInterval)
		s.nodes[2].IsCutOff = false // the mark is never committed
	}
	if took := s.now.Sub(began); took != dropDelayMax {
		t.Errorf("the delay is %v", took)
	}
}
