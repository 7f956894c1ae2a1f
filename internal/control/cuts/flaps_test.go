package cuts

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func (s *site) expectFlapping(want string) {
	s.t.Helper()
	got := ""
	for _, node := range s.nodes {
		if names := s.watch.FlappingFrom(node.ID).Names(); len(names) > 0 {
			got += fmt.Sprint(names, ">", node.ID)
		}
	}
	if got != want {
		s.t.Errorf("these links flap: %q, want %q", got, want)
	}
}

func TestFlappingLinkIsNamed(t *testing.T) {
	s := newSite(t, 3, 2)
	s.run("", BrokenAfter)
	for range flapsMin {
		s.expectFlapping("")
		s.run("n1>n2 n2>n3 p1>n2", 1750*time.Millisecond)
		s.run("", 3*time.Second)
	}
	s.expectMarked("")
	s.expectFlapping("[node n1 proxy p1]>n2[node n2]>n3")
	s.run("", flapMemory)
	s.expectFlapping("")
	if len(s.watch.outages) > 0 {
		t.Errorf("%d links are remembered", len(s.watch.outages))
	}
}

func TestNoFlapping(t *testing.T) {
	f := func(name string, round func(s *site)) {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 3, 2)
			for range 2 * flapsMin {
				round(s)
				s.expectFlapping("")
			}
		})
	}
	silently := func(s *site, who, broken string, length time.Duration) {
		s.silent = who
		s.run(broken, length)
		s.silent = ""
	}
	const toN2 = "n1>n2 p1>n2 p2>n2"
	f("one long cut", func(s *site) { s.run("n1>n2 p1>n2", time.Minute) })
	f("rare outages", func(s *site) {
		s.run(toN2, 1500*time.Millisecond)
		s.run("", flapMemory/2)
	})
	f("single checks fail", func(s *site) {
		s.run(toN2, api.LinkCheckInterval+api.NodeBeatInterval)
		s.run("", 3*time.Second)
	})
	f("quick restarts", func(s *site) {
		silently(s, "n2", toN2, 500*time.Millisecond)
		s.nodes[1].Session += "1"
		s.run(toN2, 1500*time.Millisecond) // the others wait before they dial again
		s.run("", 6*time.Second)
	})
	f("the node pauses", func(s *site) {
		silently(s, "n2", toN2, 1500*time.Millisecond)
		s.run(toN2, 1500*time.Millisecond)
		s.run("", 3*time.Second)
	})
	f("the caller is starved", func(s *site) {
		s.run("n1>n2", api.NodeBeatInterval)
		silently(s, "n1", "n1>n2", 500*time.Millisecond)
		s.run("n1>n2", time.Second)
		s.run("", 3*time.Second)
	})
	f("a mark says more", func(s *site) {
		s.run(withoutN3, 3*time.Second)
		s.run("", 3*time.Second)
	})
}
