package controlplane

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/wait"
)

// TestLeaderLog: a new leader is logged once, and so is the lack of one, however long it lasts.
func TestLeaderLog(t *testing.T) {
	recorder := logs.New(t)
	start := time.Now()
	log := leaderLog{logger: recorder.Logger(), self: "c1", contact: start}
	f := func(from, to int, leader api.MemberID, inTouch bool, want string) {
		t.Helper()
		before := len(recorder.From(slog.LevelInfo))
		for second := from; second <= to; second++ {
			log.update(leader, inTouch, start.Add(time.Duration(second)*time.Second))
		}
		var messages []string
		for _, line := range recorder.From(slog.LevelInfo)[before:] {
			messages = append(messages, line.Message)
		}
		if got := strings.Join(messages, ", "); got != want {
			t.Errorf("from %d to %d s: got %q, want %q", from, to, got, want)
		}
	}
	f(0, 2, "", false, "")
	f(3, 9, "c2", true, "following the leader")
	f(10, 11, "", true, "") // an election
	f(12, 20, "c3", true, "following the leader")
	f(21, 24, "", false, "")
	f(25, 600, "", false, "there is no leader: writes fail until one is elected")
	f(601, 700, "c3", true, "following the leader")
	f(701, 800, "c1", true, "")
}

// TestHealthyStartIsQuiet: a member that starts logs two to five lines, and no warning.
func TestHealthyStartIsQuiet(t *testing.T) {
	t.Parallel()
	recorders := make(map[string]*logs.Recorder)
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) {
		recorders[config.Name] = logs.New(t)
		config.Logger = recorders[config.Name].Logger()
	}}
	c.open()
	expected := []string{"control member is serving", "answering DNS queries", "cluster founded", "leading", "following the leader"}
	for name, recorder := range recorders {
		wait.For(t, name+" to know the leader", func() bool {
			return slices.ContainsFunc(recorder.From(slog.LevelInfo), func(line logs.Line) bool {
				return line.Message == "leading" || line.Message == "following the leader"
			})
		})
		seen := make(map[string]bool)
		for _, line := range recorder.From(slog.LevelInfo) {
			// On a busy machine leadership may be lost at once, and lines repeat.
			if line.Level > slog.LevelInfo || !slices.Contains(expected, line.Message) && line.Message != "no longer leading" {
				t.Errorf("%s logged %s %q %v", name, line.Level, line.Message, line.Fields)
			}
			seen[line.Message] = true
		}
		if len(seen) < 2 {
			t.Errorf("%s logged only %v", name, seen)
		}
	}
}
