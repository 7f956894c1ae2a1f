package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patientRoundTrip is for groups that should keep their leader: a pause of less than a second causes no election.
const patientRoundTrip = 100 * time.Millisecond

// journal is a StateMachine that records its entries.
type journal struct {
	mu      sync.Mutex
	entries []string
}

func (j *journal) Apply(_ uint64, entry []byte) any {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, string(entry))
	return len(j.entries)
}

func (j *journal) Snapshot() func(io.Writer) error {
	content := j.String()
	return func(w io.Writer) error { _, err := io.WriteString(w, content); return err }
}

func (j *journal) Restore(r io.Reader) error {
	content, err := io.ReadAll(r)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = strings.Fields(string(content))
	return err
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.entries, " ")
}

// member is a replica with its address and its log lines.
type member struct {
	*Replica
	logs    *logs.Recorder
	id      api.MemberID
	journal *journal
	address string
}

// group holds replicas that find each other in a shared map of addresses.
type group struct {
	t         *testing.T
	dir       string
	roundTrip time.Duration
	network   sync.RWMutex // while it is locked, members cannot send
	mu        sync.Mutex
	addresses map[api.MemberID]string
	opened    []*member
}

func newGroup(t *testing.T) *group {
	g := &group{t: t, dir: t.TempDir(), addresses: make(map[api.MemberID]string)}
	t.Cleanup(func() {
		for _, member := range g.opened {
			if err := member.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	return g
}

func (g *group) resolve(id api.MemberID) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if address, known := g.addresses[id]; known {
		return address, nil
	}
	return "", errors.New("unknown member")
}

func (g *group) open(id api.MemberID, address string, founders ...api.MemberID) *member {
	g.t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		g.t.Fatal(err)
	}
	m := &member{logs: logs.New(g.t), id: id, journal: &journal{}, address: listener.Addr().String()}
	g.mu.Lock()
	g.addresses[id] = m.address
	g.mu.Unlock()
	if err := os.MkdirAll(filepath.Join(g.dir, string(id)), 0o700); err != nil {
		g.t.Fatal(err)
	}
	m.Replica, err = Open(Config{
		ID: id, DataDir: filepath.Join(g.dir, string(id)), Listener: listener,
		Dial: func(ctx context.Context, _ api.MemberID, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
			return pausableConn{conn, &g.network}, err
		},
		Resolve: g.resolve, Machine: m.journal, RoundTrip: g.roundTrip, Logger: m.logs.Logger(),
		SnapshotInterval: time.Hour, SnapshotThreshold: 8192, TrailingLogs: 10240,
	}, founders)
	if err != nil {
		g.t.Fatal(err)
	}
	g.opened = append(g.opened, m)
	return m
}

func (g *group) propose(m *member, entry string) {
	g.t.Helper()
	wait.For(g.t, "the proposal of "+entry, func() bool {
		_, err := m.Propose([]byte(entry))
		if err != nil && !errors.Is(err, ErrNotLeader) {
			g.t.Fatal(err)
		}
		return err == nil
	})
}

func TestEntriesSurviveARestart(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	m := g.open("c1", "127.0.0.1:0", "c1")
	g.propose(m, "a")
	g.propose(m, "b")
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	again := g.open("c1", "127.0.0.1:0")
	wait.For(t, "the entries", func() bool { return again.journal.String() == "a b" })
	if servers, err := again.Servers(); err != nil || fmt.Sprint(servers) != "[{c1 true}]" {
		t.Fatalf("got %v, %v", servers, err)
	}
}

// TestTransferIsRepeated: a client repeats its request while the leader still transfers leadership. It is told to ask the next leader.
func TestTransferIsRepeated(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	first, second := g.open("c1", "127.0.0.1:0", "c1", "c2"), g.open("c2", "127.0.0.1:0", "c1", "c2")
	wait.For(t, "a leader", func() bool { return first.IsLeader() || second.IsLeader() })
	leader := first
	if second.IsLeader() {
		leader = second
	}
	const attempts = 4
	results := make(chan error, attempts)
	for range attempts {
		go func() { results <- leader.TransferLeadership("") }()
	}
	for range attempts {
		if err := <-results; errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout) {
			t.Error(err)
		}
	}
}

// TestAwaitSuccessor: a transfer that has timed out counts only if the member that was asked for leads.
func TestAwaitSuccessor(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.roundTrip = patientRoundTrip
	leader, other := g.open("c1", "127.0.0.1:0", "c1", "c2"), g.open("c2", "127.0.0.1:0", "c1", "c2")
	wait.For(t, "a leader", func() bool { return leader.IsLeader() || other.IsLeader() })
	if other.IsLeader() {
		leader, other = other, leader
	}
	if leader.AwaitSuccessor("") && !other.IsLeader() {
		t.Error("the leader is its own successor")
	}
	wait.For(t, "the successor", func() bool {
		_ = leader.TransferLeadership(other.id) // it may time out
		return leader.AwaitSuccessor(other.id) && leader.AwaitSuccessor("")
	})
	if leader.AwaitSuccessor("c3") {
		t.Error("another member counts as the one that was asked for")
	}
}

// TestStaleAddressesAreHarmless: two of five members run, and the addresses of the other three lead to the second. It must
// not count four times towards the majority: entries would be committed that only two of five disks hold.
func TestStaleAddressesAreHarmless(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	founders := []api.MemberID{"c1", "c2", "c3", "c4", "c5"}
	first, second := g.open("c1", "127.0.0.1:0", founders...), g.open("c2", "127.0.0.1:0", founders...)
	third := g.open("c3", "127.0.0.1:0", founders...)
	wait.For(t, "a leader", func() bool { return first.IsLeader() || second.IsLeader() || third.IsLeader() })
	wait.For(t, "the first to lead", func() bool {
		for _, other := range []*member{second, third} {
			_ = other.TransferLeadership("c1") // fails on a member that is not the leader, and if the first lags
		}
		return first.IsLeader()
	})
	if err := third.Close(); err != nil {
		t.Fatal(err)
	}
	g.mu.Lock()
	g.addresses["c3"], g.addresses["c4"], g.addresses["c5"] = second.address, second.address, second.address
	g.mu.Unlock()
	for deadline := time.Now().Add(3 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, m := range []*member{first, second} {
			if _, err := m.Propose([]byte("x")); err == nil {
				t.Fatal("two of five members committed an entry")
			}
		}
	}
}

// TestFollowerFarBehindGetsASnapshot: a follower that lacks entries which the leader's log no longer holds gets a snapshot. A
// member that restarts begins from its own snapshot.
func TestFollowerFarBehindGetsASnapshot(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.roundTrip = patientRoundTrip
	founders := []api.MemberID{"c1", "c2", "c3"}
	members := map[api.MemberID]*member{}
	for _, id := range founders {
		members[id] = g.open(id, "127.0.0.1:0", founders...)
	}
	leader := func() (found *member) {
		wait.For(t, "a leader", func() bool {
			for _, m := range members {
				if m.IsLeader() {
					found = m
				}
			}
			return found != nil
		})
		return found
	}
	g.propose(leader(), "first")
	var behind api.MemberID
	for id, m := range members {
		if m != leader() {
			behind = id
		}
	}
	if err := members[behind].Close(); err != nil {
		t.Fatal(err)
	}
	delete(members, behind)
	for i := range 50 {
		g.propose(leader(), fmt.Sprint(i))
	}
	want := leader().journal.String()
	for id, m := range members {
		if err := m.raft.ReloadConfig(raft.ReloadableConfig{SnapshotInterval: time.Hour, SnapshotThreshold: 1, TrailingLogs: 1, HeartbeatTimeout: Timeout(g.roundTrip), ElectionTimeout: Timeout(g.roundTrip)}); err != nil {
			t.Fatal(err)
		}
		wait.For(t, "the follower to apply", func() bool { return m.journal.String() == want })
		if err := m.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		members[id] = g.open(id, "127.0.0.1:0")
		wait.For(t, "the state after a restart", func() bool { return strings.HasPrefix(want, members[id].journal.String()) })
	}
	again := g.open(behind, "127.0.0.1:0")
	wait.For(t, "the snapshot", func() bool { return again.journal.String() == want })
	members[behind] = again
	g.propose(leader(), "last")
	wait.For(t, "the next entry", func() bool { return again.journal.String() == want+" last" })
}

func TestHandshakeIsChecked(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	m := g.open("c1", "127.0.0.1:0", "c1")
	f := func(bytes string, logged ...string) {
		t.Helper()
		conn, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(wait.Limit))
		_, _ = io.WriteString(conn, bytes)
		_ = conn.(*net.TCPConn).CloseWrite()
		if response, err := io.ReadAll(conn); len(response) > 0 || err != nil && strings.Contains(err.Error(), "timeout") {
			t.Errorf("%q: got %q, %v", bytes, response, err)
		}
		var messages []string
		for _, line := range m.logs.From(slog.LevelInfo) {
			messages = append(messages, line.Message)
		}
		if !slices.Equal(messages, logged) {
			t.Errorf("%q: the log is %q, want %q", bytes, messages, logged)
		}
	}
	const refused, other = "refused a Raft connection", "refused a Raft connection for another member"
	f("") // a port check
	f("GET / HTTP/1.1\r\n\r\n", refused)
	f("stead-raft/1 c2\n\x00", refused, other)
	f("stead-raft/1 c2\n\x00", refused, other)
	f("stead-raft/1 "+strings.Repeat("x", 1000), refused, other)
	f("\x00\x00\x00\x00\n", refused, other)
	g.propose(m, "still")
}

func TestLinearizeNeedsTheBarrier(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	m := g.open("c1", "127.0.0.1:0", "c1")
	wait.For(t, "leadership", m.IsLeader)
	if err := m.Linearize(t.Context()); !errors.Is(err, ErrNotLeader) {
		t.Fatalf("before the barrier: %v", err)
	}
	if err := m.Barrier(); err != nil {
		t.Fatal(err)
	}
	if err := m.Linearize(t.Context()); err != nil {
		t.Fatal(err)
	}
}
