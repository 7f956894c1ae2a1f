package upgrade

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

const day = 24 * time.Hour

// scene is a cluster with one member, one proxy and one node, all of which have reported level 17.
type scene struct {
	*Watch
	t   *testing.T
	all Processes
	now time.Time
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, now: time.Unix(1_800_000_000, 0), Watch: NewWatch(17, api.RosterUpgrade{}, time.Time{})}
	s.all = Processes{
		Members: []api.Member{{Name: "c1", Alive: true, Level: 17}},
		Proxies: []api.RosterEntry{{ID: "p1", Address: "a:1", Status: api.ProxyUp}},
		Nodes:   []Node{{ID: "n1", Session: "1", IsUp: true}},
	}
	s.report()
	return s
}

func (s *scene) report() {
	s.RecordNode("n1", "1", 17)
	s.RecordProxy("p1", api.ProxyBeat{Address: "a:1", Level: 17})
}

// after lets time pass, and compares the awaited processes, or else the time that is left.
func (s *scene) after(passed time.Duration, want string) {
	s.t.Helper()
	s.now = s.now.Add(passed)
	next := s.Update(s.all, day, s.now)
	var got []string
	for _, process := range next.Awaited {
		got = append(got, process.Name+map[bool]string{true: " silent", false: " behind"}[process.Silent])
	}
	if !next.Due.IsZero() {
		got = append(got, fmt.Sprint(next.Due.Sub(s.now)))
	}
	if strings.Join(got, ", ") != want {
		s.t.Errorf("got %q, want %q", got, want)
	}
}

func TestEarlierBuildBeginsTheDayAgain(t *testing.T) {
	f := func(name string, goBack func(*scene)) {
		t.Helper()
		s := newScene(t)
		s.after(0, "24h0m0s")
		goBack(s)
		s.after(time.Hour, name+" behind")
		s.all.Members[0].Level = 17
		s.report()
		s.after(3*day, "24h0m0s")
		s.after(day, "0s")
	}
	f("c1", func(s *scene) { s.all.Members[0].Level = 16 })
	f("n1", func(s *scene) { s.RecordNode("n1", "1", 0) })
	f("p1", func(s *scene) { s.RecordProxy("p1", api.ProxyBeat{Address: "a:1"}) })
}

func TestSilenceHoldsTheLevelUp(t *testing.T) {
	f := func(name string, silence func(*Processes)) {
		t.Helper()
		s := newScene(t)
		s.after(0, "24h0m0s")
		silence(&s.all)
		s.after(2*day, name+" silent")
		s.all = newScene(t).all
		s.after(0, "-24h0m0s") // a restart with the same build does not begin the day again
	}
	f("c1", func(all *Processes) { all.Members[0].Alive = false })
	f("p1", func(all *Processes) { all.Proxies[0].Status = api.ProxyDown })
	f("n1", func(all *Processes) { all.Nodes[0].IsUp = false })
	f("n1", func(all *Processes) { all.Nodes[0].Session = "2" }) // the new process may be of any build
}

func TestForgottenProxyHoldsTheLevelUp(t *testing.T) {
	f := func(end func(*scene)) {
		t.Helper()
		s := newScene(t)
		s.RecordProxy("p2", api.ProxyBeat{Address: "b:1"})
		s.after(7*day, "p2 silent")
		s.Watch = NewWatch(17, s.ForSuccessor(s.now), s.now)
		s.report()
		s.after(day, "p2 silent")
		end(s)
		s.after(0, "24h0m0s")
	}
	f(func(s *scene) { s.RecordProxy("p2", api.ProxyBeat{Address: "c:1", Level: 17}) })
	f(func(s *scene) { s.RecordProxy("p2", api.ProxyBeat{Address: "b:1", Leaving: true}) })
	f(func(s *scene) { s.RecordProxy("p3", api.ProxyBeat{Address: "b:1", Level: 17}) })
}

func TestNewLeaderContinuesByItsOwnClock(t *testing.T) {
	s := newScene(t)
	s.after(0, "24h0m0s")
	known := s.ForSuccessor(s.now)
	s.now = s.now.Add(30 * day) // the next leader's clock is ahead
	s.Watch = NewWatch(17, known, s.now)
	s.after(10*time.Hour, "p1 silent, n1 silent")
	s.report()
	s.after(0, "14h0m0s")
	if got := s.ForSuccessor(s.now.Add(time.Second)).FitFor; got != api.Duration(10*time.Hour) {
		t.Errorf("the next leader learns of %v", got)
	}
}

// TestFittingProxyMayVanish: a machine dies with the leader and a proxy, whose successor has another id and address.
func TestFittingProxyMayVanish(t *testing.T) {
	s := newScene(t)
	s.after(0, "24h0m0s")
	s.Watch = NewWatch(17, s.ForSuccessor(s.now), s.now)
	s.RecordNode("n1", "1", 17)
	s.after(time.Hour, "p1 silent")
	s.all.Proxies = nil
	s.after(time.Hour, "22h0m0s")
}

func TestOldProxies(t *testing.T) {
	f := func(want bool, beat api.ProxyBeat) {
		t.Helper()
		if got := IsOldProxy(beat, 17); got != want {
			t.Errorf("%+v: got %v", beat, got)
		}
	}
	f(true, api.ProxyBeat{Admin: "a:2", Version: api.Version{Generation: 1, Number: 1}})
	f(true, api.ProxyBeat{Domains: &api.ProxyDomains{}})
	f(false, api.ProxyBeat{Domains: &api.ProxyDomains{}, Level: 17})
	f(false, api.ProxyBeat{Address: "a:1"})
}
