package consensus

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// count returns how many of the lines have a message.
func count(lines []logs.Line, message string) (found int) {
	for _, line := range lines {
		if line.Message == message {
			found++
		}
	}
	return found
}

// TestRaftErrorsBecomeOneWarning: the same error is a warning again only after repeatInterval.
func TestRaftErrorsBecomeOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder := logs.New(t)
		logger := newRaftLogger(recorder.Logger().With("member", "c1", "from", "test"))
		for range 100 {
			logger.Error("failed to commit logs", "error", errors.New("disk full"), "from", 7, "member", 8)
			logger.Warn("clearing log suffix", "from", 7)
			logger.Error("failed to take snapshot", "error", raft.ErrNothingNewToSnapshot)
			logger.Error("failed to heartbeat to", "peer", raft.ServerAddress("c2"), "error", errors.New("refused"))
			logger.Error("failed to flush response", "error", &net.OpError{Op: "write", Err: errors.New("broken pipe")})
		}
		if lines := recorder.From(slog.LevelInfo); len(lines) != 1 || count(lines, "raft: failed to commit logs") != 1 {
			t.Errorf("got %v", lines)
		}
		time.Sleep(repeatInterval)
		logger.Error("failed to commit logs", "error", errors.New("disk full"))
		logger.Error("failed to accept connection", "error", &net.OpError{Op: "accept", Err: errors.New("too many open files")})
		logger.sink.stopping.Store(true)
		logger.Error("failed to take snapshot", "error", errors.New("closed"))
		if lines := recorder.From(slog.LevelInfo); len(lines) != 3 {
			t.Errorf("later: got %v", lines)
		}
	})
}

// TestRaftFieldsAreReadable: values that Raft formats for people are text in JSON too.
func TestRaftFieldsAreReadable(t *testing.T) {
	got := readable([]any{"servers", hclog.Fmt("%+v", []int{1}), "after", time.Second, "term", 2})
	if want := []any{"servers", "[1]", "after", "1s", "term", 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestUnreachableMemberIsLoggedOnce: only a member that is silent for lostAfter is logged, when it goes and when it is back.
func TestUnreachableMemberIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder := logs.New(t)
		r := newReachability(recorder.Logger())
		fail := func(last time.Time, times int) {
			for range times {
				time.Sleep(150 * time.Millisecond)
				r.setCause("c2", errors.New("refused"))
				r.observe(&raft.Observation{Data: raft.FailedHeartbeatObservation{PeerID: "c2", LastContact: last}})
			}
		}
		resume := func() { r.observe(&raft.Observation{Data: raft.ResumedHeartbeatObservation{PeerID: "c2"}}) }
		fail(time.Now(), 10)
		resume()
		if lines := recorder.From(slog.LevelInfo); len(lines) != 0 {
			t.Errorf("after a short silence: %v", lines)
		}
		fail(time.Now(), 4000) // ten minutes
		lines := recorder.From(slog.LevelInfo)
		if len(lines) != 1 || lines[0].Level != slog.LevelWarn || lines[0].Fields["id"] != "c2" || lines[0].Fields["error"] != "refused" {
			t.Errorf("while it is away: %v", lines)
		}
		r.observe(&raft.Observation{Data: raft.PeerObservation{Peer: raft.Server{ID: "c2"}, Removed: true}})
		fail(time.Now().Add(-time.Minute), 1) // an attempt that was in progress when the member was removed
		if lines := recorder.From(slog.LevelInfo); len(lines) != 1 {
			t.Errorf("after its removal: %v", lines)
		}
		resume()
		resume()
		if lines := recorder.From(slog.LevelInfo); len(lines) != 2 || lines[1].Level != slog.LevelInfo {
			t.Errorf("when it is back: %v", lines)
		}
	})
}

// TestLogsOfAStoppedMember: what Raft really logs about a member that stops and comes back is two lines on the leader.
func TestLogsOfAStoppedMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := newGroup(t)
	g.roundTrip = patientRoundTrip
	founders := []api.MemberID{"c1", "c2", "c3"}
	members := make(map[api.MemberID]*member)
	for _, id := range founders {
		members[id] = g.open(id, "127.0.0.1:0", founders...)
	}
	var stopped api.MemberID
	wait.For(t, "a leader", func() bool {
		for id, m := range members {
			if leader := m.Leader(); leader != "" && leader != id {
				stopped = id
				return true
			}
		}
		return false
	})
	if err := members[stopped].Close(); err != nil {
		t.Fatal(err)
	}
	delete(members, stopped)
	lines := func(message string) (found int) {
		for _, m := range members {
			found += count(m.logs.From(slog.LevelInfo), message)
		}
		return found
	}
	wait.For(t, "a warning", func() bool { return lines("a member does not respond") > 0 })
	time.Sleep(time.Second) // in which Raft tries several times
	g.open(stopped, "127.0.0.1:0")
	wait.For(t, "the member to be back", func() bool { return lines("a member responds again") > 0 })
	for id, m := range members {
		for _, line := range m.logs.From(slog.LevelInfo) {
			if line.Message != "a member does not respond" && line.Message != "a member responds again" {
				t.Errorf("%s logged %q %v", id, line.Message, line.Fields)
			}
		}
	}
	if gone, back := lines("a member does not respond"), lines("a member responds again"); gone > 2 || back > gone {
		t.Errorf("%d lines when it went, %d when it was back", gone, back) // two if the leader changed in between
	}
}
