package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// drainNode answers POST /v1/nodes/{id}/drain.
func (g *nodeRoutes) drainNode(w http.ResponseWriter, r *http.Request) error {
	id, reason := api.NodeID(r.PathValue("id")), r.URL.Query().Get("reason")
	drain := ringstate.Drain{Node: id, On: true, Gone: reason == api.ReasonGone}
	if reason == api.ReasonRestart {
		return g.drainForRestart(w, r, drain)
	}
	if reason != "" && !drain.Gone {
		return api.NewProblem(api.CodeInvalid, "%q is neither %s nor %s", api.Truncate(reason), api.ReasonGone, api.ReasonRestart).InField("reason")
	}
	if problem := g.checkRoomForDrain(id); problem != nil {
		return problem
	}
	commands := *g.commands
	if g.replica.State().Settings.State == api.StateHooks { // the mode of rooms
		commands.proposer = operatorDrainProposer{commands.proposer, drain}
	}
	return commands.changeRing(w, r, drain, nil)
}

func (g *nodeRoutes) checkRoomForDrain(id api.NodeID) *api.Problem {
	loads, _ := g.beats.Loads(time.Now()) // only a leader has them, and only a leader's command is applied
	return planner.CheckDrain(g.replica.State(), id, loads)
}

// drainForRestart begins a drain that the leader ends, or renews its lease. An operator's drain stays what it is.
func (g *nodeRoutes) drainForRestart(w http.ResponseWriter, r *http.Request, drain ringstate.Drain) error {
	state := g.replica.State()
	node, problem := state.Nodes.Require(drain.Node)
	switch {
	case problem != nil:
		return problem
	case node.Registration.Kind() != api.KindRooms:
		return api.NewProblem(api.CodeConflict, "node %s has no rooms that a restart would end", drain.Node).InField("reason").
			WithNext("restart it without a drain, or leave the reason out")
	case node.Draining:
		g.beats.RenewDrain(drain.Node)
		return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: state.Version(), Note: "nothing to change"})
	case planner.AwaitsOtherRestart(state, drain.Node):
		return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: state.Version(), Note: "repeat this until the other nodes have restarted"})
	}
	if problem := g.checkRoomForDrain(drain.Node); problem != nil {
		return problem
	}
	commands := *g.commands
	commands.proposer = restartProposer{commands.proposer}
	return commands.changeRing(w, r, drain, nil)
}

// restartProposer marks its commands as those of a restart.
type restartProposer struct{ Proposer }

func (p restartProposer) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	origin.Actor = planner.RestartActor(origin.Actor)
	return p.Proposer.Propose(ctx, origin, command)
}

// operatorDrainProposer proposes a drain so that it takes the place of one for a restart, even if that begins at the same moment.
type operatorDrainProposer struct {
	Proposer
	drain ringstate.Drain
}

func (p operatorDrainProposer) Propose(ctx context.Context, origin fsm.Origin, _ fsm.Command) (fsm.Result, error) {
	return p.ProposeExclusive(ctx, origin, func(state *fsm.State) (fsm.Command, error) { return planner.OperatorDrain(state, p.drain) })
}

// undrainNode answers POST /v1/nodes/{id}/undrain.
func (g *nodeRoutes) undrainNode(w http.ResponseWriter, r *http.Request) error {
	id := api.NodeID(r.PathValue("id"))
	changed, err := g.commands.change(w, r, ringstate.Drain{Node: id}, nil)
	if err != nil {
		return err
	}
	if changed.Change != 0 {
		changed.Note = cmp.Or(adviseUndrained(g.replica.State(), id), changed.Note)
	}
	if planner.CancelWaitingDrain(g.replica.State(), id) != nil { // only then do other commands have to wait
		cancel := func(state *fsm.State) (fsm.Command, error) { return planner.CancelWaitingDrain(state, id), nil }
		if _, err := g.commands.proposer.ProposeExclusive(r.Context(), fsm.By(actor(r)), cancel); err != nil {
			return err
		}
	}
	return writeJSON(w, http.StatusOK, changed)
}
