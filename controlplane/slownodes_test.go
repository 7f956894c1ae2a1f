package controlplane

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
)

// TestSlowLog checks that a slow node is logged once when it becomes slow, and once when it has not been slow for a while.
func TestSlowLog(t *testing.T) {
	recorder := logs.New(t)
	log, now := slowLog{logger: recorder.Logger()}, time.Now()
	f := func(slow string, wantWarnings, wantLines int) {
		t.Helper()
		now = now.Add(slowCheckInterval)
		log.record(&api.Traffic{Nodes: []api.NodeTraffic{{ID: "n1", Slow: slow}, {ID: "n2"}}, Proxies: []api.ProxyTraffic{{ID: "p1"}}}, now)
		if warnings, lines := len(recorder.From(slog.LevelWarn)), len(recorder.From(slog.LevelInfo)); warnings != wantWarnings || lines != wantLines {
			t.Errorf("%q: %d warnings in %d lines, want %d in %d", slow, warnings, lines, wantWarnings, wantLines)
		}
	}
	f("", 0, 0)
	f("p99 is 14 times that of the other nodes", 1, 1)
	f("p99 is 15 times that of the other nodes", 1, 1)
	f("", 1, 1)
	f("p99 is 5 times that of the other nodes", 1, 1)
	for range slowWindow / slowCheckInterval {
		f("", 1, 1)
	}
	f("", 1, 2)
	f("p99 is 5 times that of the other nodes", 2, 3)
}
