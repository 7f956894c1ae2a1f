package httpapi

import (
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	readingPath = "/v1/sources/readings"
	// Limit (discovery): the steps of one reading of a source, with their registrations.
	readingMax = 8 << 20 // bytes
)

// sourceRoutes take the readings of stead nodes sync.
type sourceRoutes struct {
	replica  Replica
	beats    Beats
	commands *commandWriter
	turns    sourceTurns
}

func (g *sourceRoutes) routes() []route {
	return []route{{"POST", readingPath, onLeader, g.takeReading}}
}

// takeReading answers POST /v1/sources/readings.
func (g *sourceRoutes) takeReading(w http.ResponseWriter, r *http.Request) error {
	var reading api.SourceReading
	if problem := decodeStrict(r, &reading); problem != nil {
		return problem
	}
	state, now := g.replica.State(), time.Now()
	for _, problem := range []*api.Problem{reading.Validate(), state.Ring().CheckReadings()} {
		if problem != nil {
			return problem
		}
	}
	result := api.SourceResult{Version: state.Version()}
	result.Waits = reading.Turn != nil && !g.turns.take(reading.Source, *reading.Turn, g.replica.Term(), g.beats.ExpectsReports(now), now)
	if result.Waits {
		if g.turns.isTaken(reading.Source) {
			result.Note = "another copy acts for " + reading.Source + "; this one takes over when that one stops"
		}
		return writeJSON(w, http.StatusOK, result)
	}
	command := ringstate.Reading{Source: reading.Source, IsSample: reading.IsSample}
	command.Steps, result.Refused = g.admit(r, state, reading.Steps)
	if len(command.Steps) == 0 {
		return writeJSON(w, http.StatusOK, result)
	}
	applied, err := g.commands.propose(w, r, command)
	if err != nil {
		return err
	}
	result.Change, result.Version, result.Refused = applied.Change, applied.Version, append(result.Refused, applied.Refused...)
	result.Note = adviseAdded(g.replica.State(), command.Steps)
	return writeJSON(w, http.StatusOK, result)
}

// admit returns the steps for the log, and those that the leader refuses without it.
func (g *sourceRoutes) admit(r *http.Request, state *fsm.State, steps []api.SourceStep) (admitted []api.SourceStep, refused []api.SourceRefusal) {
	isRefused := make(map[api.NodeID]bool)
	for _, step := range steps {
		if step.Registration != nil && !isRefused[step.Node] {
			if problem := checkRegistration(r, g.beats, state.Admission().WithDefaults(*step.Registration)); problem != nil {
				isRefused[step.Node], refused = true, append(refused, step.Refusal(adviseRefused(problem)))
			}
		}
		if !isRefused[step.Node] {
			admitted = append(admitted, step)
		}
	}
	return admitted, refused
}

// adviseAdded says how new nodes get slots, if that needs an operator.
func adviseAdded(state *fsm.State, steps []api.SourceStep) string {
	isAdded := func(step api.SourceStep) bool { return step.Action == api.SourceAdd && state.Nodes.Has(step.Node) }
	if state.Settings.HasSessions() || !slices.ContainsFunc(steps, isAdded) || keptSlots(state, state.Slots.Held()) < state.Slots.Count() {
		return ""
	}
	return "new nodes hold no slots yet, because the others keep theirs (on_down: wait); " +
		"after `stead nodes wait`, `stead ring rebalance` moves some, without their state"
}

// sourceTurns says which copy of stead nodes sync --watch acts for each source. Two that read different lists would undo each other's steps.
// Only the leader knows the turns.
type sourceTurns struct {
	mu      sync.Mutex
	term    uint64
	holders map[string]turnHolder // by source
}

type turnHolder struct {
	process string
	until   time.Time
}

// take reports whether a copy has the turn. A new leader first waits for the copy that had it.
func (s *sourceTurns) take(source string, asked api.SourceTurn, term uint64, isNewLeader bool, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.term != term || s.holders == nil {
		s.term, s.holders = term, make(map[string]turnHolder)
	}
	maps.DeleteFunc(s.holders, func(_ string, holder turnHolder) bool { return !now.Before(holder.until) })
	holder, isTaken := s.holders[source]
	if isTaken && holder.process != asked.Copy || !isTaken && isNewLeader && !asked.Held {
		return false
	}
	s.holders[source] = turnHolder{process: asked.Copy, until: now.Add(time.Duration(asked.For))}
	return true
}

func (s *sourceTurns) isTaken(source string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holders[source] != turnHolder{}
}
