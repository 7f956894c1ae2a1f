package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// nodesNamed is how many nodes a note names.
const nodesNamed = 10

// limitRoutes set the limits of keys, and suspend keys.
type limitRoutes struct {
	replica  Replica
	informed *informedNodes
	owners   keyOwners
}

func (g *limitRoutes) routes() []route {
	return []route{
		{"GET", "/v1/keys/limits", onLeaderOrStale, g.list},
		{"POST", "/v1/keys/limits", onLeader, g.change},
		{"POST", "/v1/keys/suspend", onLeader, g.suspend},
		{"GET", "/v1/nodes/{id}/restrictions", anyMember, g.listForNode},
	}
}

// list answers GET /v1/keys/limits.
func (g *limitRoutes) list(w http.ResponseWriter, r *http.Request) error {
	state, query := g.replica.State(), r.URL.Query()
	if query.Has("key") || query.Has("key_hex") {
		key, problem := api.LookupKey(query)
		if problem != nil {
			return problem
		}
		return writeJSON(w, http.StatusOK, api.LimitList{Default: state.Tenants().DefaultLimits(), Keys: []api.KeyLimits{state.Tenants().LimitsOf(key)}})
	}
	list := state.Tenants().Limits()
	for i := range list.Keys {
		list.Keys[i].Effective = list.Keys[i].Own.Or(list.Default)
	}
	return writeJSON(w, http.StatusOK, scopeOf(r).limits(list))
}

// listForNode answers GET /v1/nodes/{id}/restrictions.
func (g *limitRoutes) listForNode(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, nodeRestrictions(g.replica.State()))
}

// change answers POST /v1/keys/limits.
func (g *limitRoutes) change(w http.ResponseWriter, r *http.Request) error {
	var command tenants.ChangeLimits
	if problem := decodeStrict(r, &command.LimitChange); problem != nil {
		return problem
	}
	if problem := command.Validate(); problem != nil {
		return problem
	}
	if err := g.checkEnforced(r.Context(), command.Apply(api.Limits{})); err != nil {
		return err
	}
	named := command.Life
	command.Life = nil // the leader checks it, not the state machine
	return g.propose(w, r, command.Key, named, command)
}

// checkEnforced refuses limits that a node cannot enforce.
func (g *limitRoutes) checkEnforced(ctx context.Context, set api.Limits) error {
	if problem := checkNodesKnowKeys(g.replica.State()); problem != nil && set != (api.Limits{}) {
		return problem
	}
	limitsPrograms := set.Memory > 0 || set.Processes > 0
	if set.Bytes > 0 || limitsPrograms {
		g.informed.await(ctx, g.replica) // a new leader has not heard from the nodes yet
	}
	enforcing := func(what api.Enforcement) []api.NodeID { return g.informed.enforcing(g.replica.State(), what) }
	if blind := enforcing(api.EnforcesRequests); set.Bytes > 0 && len(blind) > 0 {
		return api.NewProblem(api.CodeUnsupported, "the service of node %s does not know the sizes of keys; nothing was changed", blind[0]).
			InField("bytes").WithNext("limit only rate and concurrency; a service in Go can implement nodesvc.Keyed")
	}
	if blind := slices.Concat(enforcing(""), enforcing(api.EnforcesRequests), enforcing(api.EnforcesAll)); limitsPrograms && len(blind) > 0 {
		return api.NewProblem(api.CodeUnsupported, "node %s cannot limit the memory and processes of a key; nothing was changed", blind[0]).
			WithNext("all nodes must be sidecars of this version with --per-key")
	}
	return nil
}

// suspend answers POST /v1/keys/suspend.
func (g *limitRoutes) suspend(w http.ResponseWriter, r *http.Request) error {
	var command tenants.SuspendKey
	if problem := decodeStrict(r, &command.KeySuspension); problem != nil {
		return problem
	}
	if problem := command.Validate(); problem != nil {
		return problem
	}
	if problem := checkNodesKnowKeys(g.replica.State()); problem != nil {
		return problem
	}
	named := command.Life
	command.Life = nil // as in change
	return g.propose(w, r, command.Key, named, command)
}

// propose responds when the nodes know the result. The note names those that do not enforce it. key and named are as in keyOwners.propose.
func (g *limitRoutes) propose(w http.ResponseWriter, r *http.Request, key string, named *api.Life, command fsm.Command) error {
	if problem := checkGroups(g.replica.State(), key); problem != nil {
		return problem
	}
	result, err := g.owners.propose(w, r, key, named, command)
	if err != nil {
		return err
	}
	var notes []string
	if late := g.informed.await(r.Context(), g.replica); len(late) > 0 {
		notes = append(notes, "these nodes learn of it with their next beat: "+nameNodes(late))
	}
	if old := g.informed.enforcing(g.replica.State(), ""); len(old) > 0 {
		notes = append(notes, "these nodes do not enforce it, because they are no nodes of Stead or send no beats: "+nameNodes(old))
	}
	response := api.ChangeResponse{Change: result.Change, Version: result.Version}
	if len(notes) > 0 {
		response.Note = "recorded; " + strings.Join(notes, "; ")
	}
	return writeJSON(w, http.StatusOK, response)
}

func nameNodes(ids []api.NodeID) string {
	var names []string
	for _, id := range ids[:min(len(ids), nodesNamed)] {
		names = append(names, string(id))
	}
	if more := len(ids) - nodesNamed; more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	return strings.Join(names, ", ")
}
