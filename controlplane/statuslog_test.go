package controlplane

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/testkit/fakelog"
	"github.com/stead-io/stead/internal/testkit/logs"
)

// statusLog returns a leader that only logs, and what it has logged: messages and attributes.
func statusLog(t *testing.T) (*leader, *logs.Recorder) {
	recorder := logs.New(t)
	return &leader{logger: recorder.Logger()}, recorder
}

// TestFailedNodesAreLogged: one line names each node that is down, and why. If many fail at once, the log stays short.
func TestFailedNodesAreLogged(t *testing.T) {
	l, recorder := statusLog(t)
	log := fakelog.New(t, fakelog.Founding())
	var transitions []ringstate.Transition
	for i := range 3 * loggedMax {
		id := api.NodeID(fmt.Sprint("n", i))
		log.Apply(ringstate.Register{Registration: api.Registration{ID: id, Address: fmt.Sprintf("127.0.0.1:%d", i+1)}.WithDefaults()})
		transitions = append(transitions, ringstate.Transition{Node: id, Session: log.State().Nodes.Get(id).Session, Status: api.NodeDown, Reason: "no beat for 2s"})
	}
	l.logTransitions(log.State(), transitions[:1])
	if lines := recorder.From(slog.LevelWarn); len(lines) != 1 || !strings.Contains(fmt.Sprint(lines[0]), "n0") {
		t.Errorf("got %v", lines)
	}
	l.logTransitions(log.State(), transitions)
	if lines := recorder.From(slog.LevelWarn); len(lines) != 1+loggedMax+1 {
		t.Errorf("%d lines: %v", len(lines), lines)
	}
	suspect := []ringstate.Transition{{Node: "n0", Status: api.NodeSuspect}}
	if l.logTransitions(log.State(), suspect); len(recorder.From(slog.LevelInfo)) != loggedMax+2 {
		t.Error("a suspect node is logged")
	}
	log.Apply(ringstate.Status{Transitions: transitions[:1]})
	l.logTransitions(log.State(), []ringstate.Transition{{Node: "n0", Status: api.NodeUp}})
	l.logTransitions(log.State(), []ringstate.Transition{{Node: "n1", Status: api.NodeDown, Left: true}})
	if warnings, lines := recorder.From(slog.LevelWarn), recorder.From(slog.LevelInfo); len(warnings) != loggedMax+2 || len(lines) != len(warnings)+2 {
		t.Errorf("a return and a stop: %d warnings in %d lines", len(warnings), len(lines))
	}
}

// TestFailedProxiesAreLogged: a proxy that was stopped as intended leaves the roster, without a warning.
func TestFailedProxiesAreLogged(t *testing.T) {
	l, recorder := statusLog(t)
	roster := func(statuses ...string) (entries []api.RosterEntry) {
		for i, status := range statuses {
			entries = append(entries, api.RosterEntry{ID: api.ProxyID(fmt.Sprint("p", i+1)), Status: status})
		}
		return entries
	}
	f := func(before, after []api.RosterEntry, wantWarnings, wantLines int) {
		t.Helper()
		l.logRoster(before, after)
		if warnings, lines := len(recorder.From(slog.LevelWarn)), len(recorder.From(slog.LevelInfo)); warnings != wantWarnings || lines != wantLines {
			t.Errorf("%d warnings in %d lines, want %d in %d", warnings, lines, wantWarnings, wantLines)
		}
	}
	f(nil, roster(api.ProxyUp, api.ProxyUp), 0, 0)
	f(roster(api.ProxyUp, api.ProxyUp), roster(api.ProxyUp, api.ProxyDown), 1, 1)
	f(roster(api.ProxyUp, api.ProxyDown), roster(api.ProxyUp, api.ProxyDown), 1, 1)
	f(roster(api.ProxyUp, api.ProxyDown), roster(api.ProxyUp, api.ProxyUp), 1, 2)
	f(roster(api.ProxyUp, api.ProxyUp), roster(api.ProxyUp, api.ProxyDraining), 1, 2)
	f(roster(api.ProxyUp, api.ProxyDraining), roster(api.ProxyUp), 1, 2)
}
