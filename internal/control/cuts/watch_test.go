package cuts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

const repairTime = 30 * time.Second

// site is a cluster whose processes report their links at each beat. Its leader carries out what is due.
type site struct {
	t       *testing.T
	watch   *Watch
	now     time.Time
	nodes   []Node
	proxies int
	silent  string // processes that send no beats
}

func newSite(t *testing.T, nodes, proxies int) *site {
	s := &site{t: t, watch: NewWatch(repairTime), now: time.Unix(1e9, 0), proxies: proxies}
	for range nodes {
		s.addNode()
	}
	s.watch.Update(s.nodes, s.now)
	s.run("", time.Second)
	return s
}

func (s *site) addNode() {
	s.nodes = append(s.nodes, Node{ID: api.NodeID(fmt.Sprint("n", len(s.nodes)+1)), Session: "1", BeatGapMax: BeatGapMax, HasPeers: true})
}

// run lets time pass while links are broken, as in evidenceOf.
func (s *site) run(broken string, length time.Duration) {
	truth := evidenceOf(len(s.nodes), s.proxies, broken)
	for end := s.now.Add(length); s.now.Before(end); {
		s.now = s.now.Add(api.NodeBeatInterval)
		s.sendBeats(truth)
		s.lead()
	}
}

func (s *site) sendBeats(truth evidence) {
	for _, node := range s.nodes {
		if !strings.Contains(s.silent, string(node.ID)) {
			s.watch.RecordNode(node.ID, api.Beat{Links: &api.Links{Unreached: truth.peers[node.ID]}}, s.now)
		}
	}
	isNotAsked := func(id api.NodeID) bool { return !slices.Contains(s.watch.ToCheck(), id) }
	for id, all := range truth.proxies {
		checks := &api.LinkChecks{
			Reached:   slices.DeleteFunc(slices.Clone(all.Reached), isNotAsked),
			Unreached: slices.DeleteFunc(slices.Clone(all.Unreached), isNotAsked),
		}
		beat := api.ProxyBeat{Checks: checks}
		for _, node := range all.Unreached {
			beat.Troubles = append(beat.Troubles, api.NodeErrors{Node: node, Connects: 1})
		}
		if !strings.Contains(s.silent, string(id)) {
			s.watch.RecordProxy(id, beat, s.now)
		}
	}
}

func (s *site) lead() {
	due := s.watch.Update(s.nodes, s.now)
	for i := range s.nodes {
		node := &s.nodes[i]
		isKept := node.IsCutOff && !slices.Contains(due.Reconnected, node.ID)
		node.IsCutOff = isKept || due.CutOff[node.ID] != ""
	}
}

func (s *site) expectMarked(want string) {
	s.t.Helper()
	var got []string
	for _, node := range s.nodes {
		if node.IsCutOff {
			got = append(got, string(node.ID))
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%v are marked, want %q", got, want)
	}
}

const withoutN3 = "n1>n3 n2>n3"

func TestMarkOutlastsTheRepair(t *testing.T) {
	s := newSite(t, 3, 2)
	s.run(withoutN3, BrokenAfter)
	s.expectMarked("")
	s.run(withoutN3, api.NodeBeatInterval)
	s.expectMarked("n3")
	for range 3 { // even a short cut starts the time again
		s.run("", repairTime-time.Second)
		s.run(withoutN3, time.Second)
		s.expectMarked("n3")
	}
	s.run("", repairTime+time.Second)
	s.expectMarked("")
}

func TestNewLeaderKeepsMarks(t *testing.T) {
	s := newSite(t, 3, 1)
	s.run("p1>n1", 4*time.Second)
	s.watch = NewWatch(repairTime)
	s.lead()
	s.expectMarked("n1")
	s.run("p1>n1", 2*repairTime)
	s.expectMarked("n1")
}

func TestPauseOfTheLeaderIsNoRepair(t *testing.T) {
	s := newSite(t, 3, 1)
	s.run(withoutN3, 2*BrokenAfter)
	s.run("", time.Second)
	s.now = s.now.Add(2 * repairTime)
	s.run("", time.Second)
	s.expectMarked("n3")
	s.run("", repairTime)
	s.expectMarked("")
}

// TestNewLeaderChecksAJoiningNode: the result of the earlier leader's check is lost.
func TestNewLeaderChecksAJoiningNode(t *testing.T) {
	s := newSite(t, 3, 1)
	s.nodes[2].IsJoining = true
	s.watch = NewWatch(repairTime)
	s.lead()
	if s.watch.IsChecking("n1", "1", s.now) || !s.watch.IsChecking("n3", "1", s.now) {
		t.Errorf("the proxies check %v", s.watch.ToCheck())
	}
}

func TestHealthyClusterIsNotChecked(t *testing.T) {
	s := newSite(t, 3, 2)
	f := func(want int) {
		t.Helper()
		if got := s.watch.ToCheck(); len(got) != want {
			t.Errorf("the proxies check %v", got)
		}
	}
	f(0)
	s.run("n1>n2", time.Second)
	f(3)
	s.run("", time.Second)
	f(0)
}

// A process that pauses loses its connections, and so does one that has ended. Its beats tell that from a cut.
func TestLateProcessIsNotCutOff(t *testing.T) {
	s := newSite(t, 3, 1)
	for range 5 {
		s.silent = "n3"
		s.run(withoutN3, 1500*time.Millisecond)
		s.silent = ""
		s.run(withoutN3, 1500*time.Millisecond)
	}
	s.expectMarked("")

	s = newSite(t, 3, 1)
	s.nodes[2].BeatGapMax, s.silent = time.Minute, "n3"
	s.run("p1>n3", 10*time.Second)
	s.expectMarked("")
}

func TestEvenSplitThatIsNoticedUnevenly(t *testing.T) {
	s := newSite(t, 4, 0)
	s.run("n1>n3 n1>n4", time.Second)
	s.run("n1>n3 n1>n4 n2>n3 n2>n4", 1500*time.Millisecond)
	s.expectMarked("")
	s.run("n1>n3 n1>n4 n2>n3 n2>n4", time.Second)
	s.expectMarked("")
	if got := s.watch.BrokenFrom("n4").Names(); !slices.Equal(got, []string{"node n1", "node n2"}) {
		t.Errorf("n4 is unreached by %v", got)
	}
}

func TestRepairedNodeMakesRoomForAnotherMark(t *testing.T) {
	s := newSite(t, 3, 0)
	s.run(withoutN3, 3*time.Second)
	s.run("n1>n2 n1>n3", 3*time.Second)
	s.expectMarked("n1")
}

func TestNewNodeIsChecked(t *testing.T) {
	f := func(proxies int, broken string, want time.Duration, wantMarked string) {
		t.Helper()
		s := newSite(t, 2, proxies)
		s.addNode()
		began := s.now
		for s.watch.IsChecking("n3", "1", s.now) {
			s.run(broken, api.NodeBeatInterval)
		}
		if took := s.now.Sub(began); took != want {
			t.Errorf("%d proxies, %q: the check took %v, want %v", proxies, broken, took, want)
		}
		s.expectMarked(wantMarked)
	}
	f(0, "", 750*time.Millisecond, "")
	f(1, "", 750*time.Millisecond, "")
	f(1, "p1?", 2250*time.Millisecond, "")
	f(0, withoutN3, 2750*time.Millisecond, "n3")
	f(1, "p1>n3", 3*time.Second, "n3")
	f(2, "p1>n3", 5250*time.Millisecond, "")
}

func TestNodeThatKeepsRegisteringIsJudged(t *testing.T) {
	s := newSite(t, 3, 1)
	for i := range 4 {
		s.nodes[2].Session = api.SessionID(fmt.Sprint("2-", i))
		s.run("p1>n3", time.Second)
	}
	s.expectMarked("n3")
}

func TestNodeWithoutSignsOfLifeIsOnlyNamed(t *testing.T) {
	s := newSite(t, 3, 1)
	s.nodes[2].BeatGapMax, s.silent = 0, "n3"
	s.run("p1>n3", time.Minute)
	s.expectMarked("")
	if s.watch.BrokenFrom("n3").IsZero() {
		t.Error("the link is not named")
	}
}

func TestMarkOfAnEndedNodeEnds(t *testing.T) {
	s := newSite(t, 3, 1)
	s.run(withoutN3, 3*time.Second)
	s.nodes[2].IsDown, s.silent = true, "n3"
	s.run("", repairTime-time.Second)
	s.expectMarked("n3")
	s.run("", 3*time.Second)
	s.expectMarked("")
}

// The server of a static node is away for 4 s, between two health checks. The proxy's last report is from before its start.
func TestRestartBetweenHealthChecks(t *testing.T) {
	f := func(afterwards, want string) {
		t.Helper()
		s := newSite(t, 3, 1)
		s.nodes[2].BeatGapMax, s.silent = 10*time.Second, "n3"
		s.run("", 500*time.Millisecond)
		s.run("p1>n3", 4*time.Second)
		s.silent = ""
		s.run("p1>n3", api.NodeBeatInterval)
		s.silent = "n3"
		s.run("p1>n3", api.LinkCheckInterval)
		s.run(afterwards, 2*time.Second)
		s.expectMarked(want)
	}
	f("", "")
	f("p1>n3", "n3")
}
