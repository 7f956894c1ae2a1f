package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/planner"
)

// settleTimeout is how long an operator's request waits for the plan that it leads to.
const settleTimeout = 2 * time.Second // a client gives a member 3 s

// commandWriter proposes the commands of requests, and waits for their effect.
type commandWriter struct {
	replica  Replica
	proposer Proposer
	replace  planner.ReplaceTimes
}

// propose replicates a command in the name of the request's client, with the request's conditions.
func (c *commandWriter) propose(w http.ResponseWriter, r *http.Request, command fsm.Command) (fsm.Result, error) {
	return c.proposeFor(w, r, actor(r), command)
}

func (c *commandWriter) proposeFor(w http.ResponseWriter, r *http.Request, actor string, command fsm.Command) (fsm.Result, error) {
	origin := conditions(r.Context())
	origin.Actor = actor
	return c.proposeFrom(w, r, origin, command)
}

func (c *commandWriter) proposeFrom(w http.ResponseWriter, r *http.Request, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	result, err := c.proposer.Propose(r.Context(), origin, command)
	if err == nil && result.Replayed {
		w.Header().Set(api.HeaderReplayed, "true")
	}
	return result, err
}

// proposeAndRespond is changeRing for commands that lead to no plan.
func (c *commandWriter) proposeAndRespond(w http.ResponseWriter, r *http.Request, command fsm.Command) error {
	result, err := c.propose(w, r, command)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version})
}

// changeRing proposes an operator's command and responds with the plan that it led to.
func (c *commandWriter) changeRing(w http.ResponseWriter, r *http.Request, command fsm.Command, read func() (fsm.Command, *api.Problem)) error {
	response, err := c.change(w, r, command, read)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, response)
}

// change proposes an operator's command and waits for the plan that it leads to. If read is not nil, it returns the command.
func (c *commandWriter) change(w http.ResponseWriter, r *http.Request, command fsm.Command, read func() (fsm.Command, *api.Problem)) (api.ChangeResponse, error) {
	if read != nil {
		var problem *api.Problem
		if command, problem = read(); problem != nil {
			return api.ChangeResponse{}, problem
		}
	} else if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return api.ChangeResponse{}, problem
	}
	before := c.replica.State()
	result, err := c.propose(w, r, command)
	if err != nil {
		return api.ChangeResponse{}, err
	}
	response := api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note}
	if change := c.awaitPlan(r.Context(), result.Change); change != nil {
		response.Version, response.LeavesState = change.Last, change.LeavesState
		if change.Status == api.ChangePending {
			response.Note = "recorded; " + cmp.Or(c.explainChange(before, change.ID), "the ring follows within seconds")
		} else if response.Note == "" {
			response.Note = c.explainChange(before, change.ID)
		} else { // an operator who takes over the drain of a full node changes only the numbers
			response.Note = cmp.Or(planner.LowerNumbers(before, c.replica.State()), response.Note)
		}
	}
	return response, nil
}

// explainChange returns a remark about a change that an operator would not expect: slots have fewer copies afterwards, or wait
// for a node that is down until an operator acts.
func (c *commandWriter) explainChange(before *fsm.State, id api.ChangeID) string {
	after := c.replica.State()
	if lower := planner.LowerNumbers(before, after); lower != "" {
		return lower
	}
	if fewer := planner.FewerCopies(before, after); fewer != "" {
		return fewer + "; to keep all copies, add a node"
	}
	for _, wait := range planner.Waits(after, id, c.replace, time.Now()) {
		if wait.Until == nil {
			return fmt.Sprintf("%d slots wait for %s, which is down: %s", wait.Slots, wait.Node, wait.Next)
		}
	}
	return ""
}

// awaitPlan waits until a change is planned. It does not wait for an undrain, which the planner delays like a join, nor for reports.
func (c *commandWriter) awaitPlan(ctx context.Context, id api.ChangeID) *history.Change {
	planned := func(state *fsm.State) (*history.Change, bool) {
		change, problem := state.History().Change(id)
		return change, problem != nil || change.Status != api.ChangePending || change.Kind == "undrain" || planner.AwaitsReports(state, change)
	}
	if id == 0 {
		return nil
	}
	awaitState(ctx, c.replica, func(state *fsm.State) bool { _, done := planned(state); return done })
	change, _ := planned(c.replica.State())
	return change
}

// awaitState waits until reached returns true, for at most settleTimeout.
func awaitState(ctx context.Context, replica Replica, reached func(*fsm.State) bool) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		changed := replica.Changed()
		if reached(replica.State()) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
