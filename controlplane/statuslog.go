package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// loggedMax is how many nodes or proxies whose status changes at the same time have a line each in the log. One more line names some of
// the others.
const loggedMax = 10

// statusLines logs changes of status that happen at the same time.
type statusLines struct {
	logger *slog.Logger
	what   string // node or proxy
	lines  int
	others map[string][]string // ids by message
}

func (s *statusLines) add(level slog.Level, message, id string, args ...any) {
	if s.lines++; s.lines <= loggedMax {
		s.logger.Log(context.Background(), level, message, append([]any{s.what, id}, args...)...)
		return
	}
	if s.others == nil {
		s.others = make(map[string][]string)
	}
	s.others[message] = append(s.others[message], id)
}

// end logs what has no line yet.
func (s *statusLines) end() {
	for message, ids := range s.others {
		names := strings.Join(ids[:min(len(ids), loggedMax)], " ")
		s.logger.Warn("the same for more: "+message, "count", len(ids), "ids", names)
	}
}

// logTransitions logs which nodes are down, or up again. state is from before the transitions.
func (l *leader) logTransitions(state *fsm.State, transitions []ringstate.Transition) {
	log := statusLines{logger: l.logger, what: "node"}
	defer log.end()
	for _, transition := range transitions {
		node := state.Nodes.Get(transition.Node)
		switch {
		case node == nil:
		case transition.Left:
			log.add(slog.LevelInfo, "node has stopped", string(transition.Node))
		case transition.Status == api.NodeDown:
			log.add(slog.LevelWarn, "node is down", string(transition.Node), "address", node.Registration.Address, "reason", transition.Reason)
		case node.Status == api.NodeDown:
			log.add(slog.LevelInfo, "node is up again", string(transition.Node))
		}
	}
}

// logRoster logs which proxies have failed, or are up again. One that was stopped as intended leaves the roster.
func (l *leader) logRoster(before, after []api.RosterEntry) {
	log := statusLines{logger: l.logger, what: "proxy"}
	defer log.end()
	statuses := make(map[api.ProxyID]string, len(before))
	for _, proxy := range before {
		statuses[proxy.ID] = proxy.Status
	}
	for _, proxy := range after {
		was, known := statuses[proxy.ID]
		switch {
		case !known || was == proxy.Status:
		case proxy.Status == api.ProxyDown:
			log.add(slog.LevelWarn, "proxy is down", string(proxy.ID), "address", proxy.Address, "reason", fmt.Sprintf("no beat for %v", api.ProxyDownAfter))
		case was == api.ProxyDown:
			log.add(slog.LevelInfo, "proxy is up again", string(proxy.ID))
		}
	}
}

// logCuts logs which nodes or proxies are cut off, or no longer.
func logCuts[ID ~string](logger *slog.Logger, role string, due cuts.Due[ID]) {
	log := statusLines{logger: logger, what: role}
	defer log.end()
	for id, reason := range due.CutOff {
		log.add(slog.LevelWarn, role+" is cut off", string(id), "reason", reason)
	}
	for _, id := range due.Reconnected {
		log.add(slog.LevelInfo, role+" is no longer cut off", string(id))
	}
}
