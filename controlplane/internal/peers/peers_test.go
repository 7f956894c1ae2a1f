package peers

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var now = time.Unix(1_700_000_000, 0)

func peer(name, nonce string) api.PeerInfo {
	return api.PeerInfo{
		ID: api.MemberID(name + "-" + strings.Repeat(nonce, 16)), Name: name, Boot: 1,
		API: "http://127.0.0.1:1", Raft: "127.0.0.1:2", Expect: 3, Bootstrap: "same",
	}
}

func TestDecide(t *testing.T) {
	self := peer("c1", "a")
	ids := []api.MemberID{peer("c1", "a").ID, peer("c2", "b").ID, peer("c3", "c").ID}
	seesAll := func(name, nonce string, edit func(*api.PeerInfo)) peerView {
		info := peer(name, nonce)
		if edit != nil {
			edit(&info)
		}
		return peerView{info: info, sees: ids}
	}
	hasState := func(members ...api.MemberID) func(*api.PeerInfo) {
		return func(info *api.PeerInfo) { info.HasState, info.Members = true, members }
	}
	blind := seesAll("c3", "c", nil)
	blind.sees = nil
	f := func(name string, others []peerView, want string) {
		t.Helper()
		decision := decide(self, others, false)
		got := "wait"
		if decision.Newcomer {
			got = "wait as newcomer"
		}
		switch {
		case decision.Refusal != nil:
			got = "refuse " + string(decision.Refusal.Code)
		case decision.Start && len(decision.Founders) > 0:
			got = "found"
		case decision.Start && decision.Nonvoter:
			got = "follow"
		case decision.Start:
			got = "join"
		}
		if got != want {
			t.Errorf("%s: got %s (%s), want %s", name, got, decision.Waiting, want)
		}
	}
	c2 := seesAll("c2", "b", nil)
	f("alone", nil, "wait")
	f("two of three", []peerView{c2}, "wait")
	f("three", []peerView{c2, seesAll("c3", "c", nil)}, "found")
	f("three, one does not see all", []peerView{c2, blind}, "wait")
	wider := seesAll("c3", "c", nil)
	wider.sees = append(slices.Clone(ids), peer("c4", "d").ID)
	f("three, one sees a fourth", []peerView{c2, wider}, "wait")
	f("four", []peerView{c2, seesAll("c3", "c", nil), seesAll("c4", "d", nil)}, "wait")
	f("other flags", []peerView{c2, seesAll("c3", "c", func(p *api.PeerInfo) { p.Bootstrap = "other" })}, "wait")
	f("other size", []peerView{c2, seesAll("c3", "c", func(p *api.PeerInfo) { p.Expect = 5 })}, "wait")
	f("a founder that is late", []peerView{seesAll("c2", "b", hasState(ids...))}, "join")
	f("wiped", []peerView{seesAll("c2", "b", hasState("c1-0123456789abcdef", ids[1]))}, "refuse member_name_known")
	f("not listed", []peerView{seesAll("c2", "b", hasState(ids[1], ids[2]))}, "wait as newcomer")
	f("namesake", []peerView{{info: peer("c1", "e")}}, "refuse member_name_known")
}

func TestDirectoryKeepsTheNewestAddress(t *testing.T) {
	dir := t.TempDir()
	directory := OpenDirectory(dir, peer("c1", "a"), func(*api.PeerInfo) {})
	send := func(boot uint64, raft string) {
		info := peer("c2", "b")
		info.Boot, info.Raft = boot, raft
		if err := directory.Merge(api.Peers{Self: info}, now); err != nil {
			t.Fatal(err)
		}
	}
	send(2, "127.0.0.1:20")
	send(1, "127.0.0.1:10") // an old message that arrives late
	send(3, "127.0.0.1:30")
	id := peer("c2", "b").ID
	if address, err := directory.RaftAddress(id); err != nil || address != "127.0.0.1:30" {
		t.Fatalf("got %s, %v", address, err)
	}
	if address, err := OpenDirectory(dir, peer("c1", "a"), func(*api.PeerInfo) {}).RaftAddress(id); err != nil || address != "127.0.0.1:30" {
		t.Fatalf("after a restart: got %s, %v", address, err)
	}
	if _, err := directory.RaftAddress("nobody"); err == nil {
		t.Fatal("an unknown member has an address")
	}
	if !directory.Alive(id, now.Add(api.MemberAliveWithin)) || directory.Alive(id, now.Add(api.MemberAliveWithin+1)) {
		t.Fatal("alive for too long or too short")
	}
}

// TestTwoProcessesOfOneIdentity: a copy of a member's directory cannot replace the member while that is running.
func TestTwoProcessesOfOneIdentity(t *testing.T) {
	directory := OpenDirectory(t.TempDir(), peer("c1", "a"), func(*api.PeerInfo) {})
	original, clone := peer("c2", "b"), peer("c2", "b")
	clone.Boot, clone.API, clone.Raft = 2, "http://127.0.0.1:11", "127.0.0.1:12"
	send := func(info api.PeerInfo, at time.Time) error {
		return directory.Merge(api.Peers{Self: info}, at)
	}
	if err := send(original, now); err != nil {
		t.Fatal(err)
	}
	if err := send(clone, now.Add(time.Second)); !errors.Is(err, ErrElsewhere) {
		t.Fatalf("got %v", err)
	}
	if err := send(clone, now.Add(api.MemberAliveWithin+time.Second)); err != nil {
		t.Fatalf("a member that moved was refused: %v", err)
	}
	copied := peer("c1", "a")
	copied.API = "http://127.0.0.1:21"
	if err := send(copied, now); !errors.Is(err, ErrElsewhere) {
		t.Fatalf("a copy of this member: %v", err)
	}
}

func TestDecisionsWaitForTheFirstRound(t *testing.T) {
	alone := peer("c1", "a")
	alone.Expect = 1
	directory := OpenDirectory(t.TempDir(), alone, func(*api.PeerInfo) {})
	if decision := directory.Decide(now, false); decision.Start {
		t.Fatal("founded before any address was contacted")
	}
	directory.MarkJoinContacted()
	if decision := directory.Decide(now, false); !decision.Start {
		t.Fatalf("got %+v", decision)
	}
}

func TestOtherMembersReportOnlyAddresses(t *testing.T) {
	directory := OpenDirectory(t.TempDir(), peer("c1", "a"), func(*api.PeerInfo) {})
	indirect := peer("c3", "c")
	indirect.HasState = true
	if err := directory.Merge(api.Peers{Self: peer("c2", "b"), Known: []api.PeerInfo{indirect}}, now); err != nil {
		t.Fatal(err)
	}
	if info, known := directory.Info(indirect.ID); !known || info.HasState || directory.Alive(indirect.ID, now) {
		t.Fatalf("got %+v", info)
	}
	bad := peer("c4", "d")
	bad.Raft = "nowhere"
	if directory.Merge(api.Peers{Self: bad}, now) == nil {
		t.Fatal("an invalid address was accepted")
	}
}

func TestIdentityBelongsToItsDirectory(t *testing.T) {
	dir := t.TempDir()
	first, err := LoadIdentity(dir, "c1")
	if err != nil {
		t.Fatal(err)
	}
	second, err := LoadIdentity(dir, "c1")
	if err != nil || second.ID() != first.ID() || second.Boot != first.Boot+1 {
		t.Fatalf("got %+v, %v after %+v", second, err, first)
	}
	if _, err := LoadIdentity(dir, "c2"); !errors.Is(err, ErrDirOf) {
		t.Fatalf("got %v", err)
	}
}

// TestTargetsUseTheCurrentScheme: URLs that were stored before TLS was enabled are contacted with TLS.
func TestTargetsUseTheCurrentScheme(t *testing.T) {
	directory := OpenDirectory(t.TempDir(), peer("c1", "a"), func(*api.PeerInfo) {})
	other := peer("c2", "b")
	other.API = "http://127.0.0.1:3"
	if err := directory.Merge(api.Peers{Self: other}, now); err != nil {
		t.Fatal(err)
	}
	gossip := &Gossip{Directory: directory, Join: []string{"127.0.0.1:3", "127.0.0.1:4"}, Scheme: "https"}
	if got := strings.Join(gossip.targets(), " "); got != "https://127.0.0.1:3 https://127.0.0.1:4" {
		t.Errorf("got %s", got)
	}
}

// TestOversizedInformationIsDropped: one process must not make the messages between members larger than they accept.
func TestOversizedInformationIsDropped(t *testing.T) {
	directory := OpenDirectory(t.TempDir(), peer("c1", "a"), func(*api.PeerInfo) {})
	f := func(name string, edit func(*api.PeerInfo)) {
		t.Helper()
		large := peer("c2", "b")
		edit(&large)
		if err := directory.Merge(api.Peers{Self: large}, now); err == nil {
			t.Errorf("%s was accepted from the member itself", name)
		}
		if err := directory.Merge(api.Peers{Self: peer("c3", "c"), Known: []api.PeerInfo{large}}, now); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, known := directory.contacts(); len(known) != 1 || known[0].ID != peer("c3", "c").ID {
			t.Errorf("%s: the directory has %d members", name, len(known))
		}
	}
	long := strings.Repeat("x", textMax+1)
	f("an id", func(info *api.PeerInfo) { info.ID += api.MemberID(long) })
	f("a cluster", func(info *api.PeerInfo) { info.Cluster = api.ClusterID(long) })
	f("settings", func(info *api.PeerInfo) { info.Bootstrap = long })
	f("a member", func(info *api.PeerInfo) { info.Members = []api.MemberID{api.MemberID(long)} })
	f("a requested name", func(info *api.PeerInfo) { info.Awaits = []string{long} })
	f("many members", func(info *api.PeerInfo) { info.Members = make([]api.MemberID, listMax+1) })
	f("many names", func(info *api.PeerInfo) { info.Awaits = make([]string, listMax+1) })
}

func TestOldMemberGetsNoLog(t *testing.T) {
	d := OpenDirectory(t.TempDir(), peer("c1", "a"), func(*api.PeerInfo) {})
	f := func(boot uint64, level int, isRefused bool) {
		t.Helper()
		other := peer("c2", "b")
		other.Boot, other.Level = boot, level
		err := d.Merge(api.Peers{Self: other}, now)
		_, errAddress := d.RaftAddress(other.ID)
		if (err != nil) != isRefused || (errAddress != nil) != isRefused || d.Alive(other.ID, now) == isRefused {
			t.Errorf("level %d: %v, %v", level, err, errAddress)
		}
	}
	f(1, api.LevelOldest-1, true)
	f(2, api.LevelOldest, false)
}
