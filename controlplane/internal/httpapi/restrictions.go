package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// informTimeout is how long a change of the restrictions waits until all nodes have it. Nodes send four beats in this time.
const informTimeout = time.Second

// restrictionRoutes suspend and resume keys.
type restrictionRoutes struct {
	replica  Replica
	commands *commandWriter
	informed *informedNodes
	owners   keyOwners
	logger   *slog.Logger
}

func (g *restrictionRoutes) routes() []route {
	return []route{
		{"POST", "/v1/nodes/{id}/suspects", onLeader, g.reportSuspects},
		{"GET", "/v1/keys/suspended", onLeaderOrStale, g.listRestrictions},
		{"POST", "/v1/keys/resume", onLeader, g.resumeKeys},
	}
}

// listRestrictions answers GET /v1/keys/suspended.
func (g *restrictionRoutes) listRestrictions(w http.ResponseWriter, r *http.Request) error {
	scope := scopeOf(r)
	list := scope.restrictions(g.replica.State().Tenants().Restrictions(time.Now()))
	if scope == nil && !seesKeys(r) {
		list = list.WithoutKeys()
	}
	return writeJSON(w, http.StatusOK, list)
}

// reportSuspects answers POST /v1/nodes/{id}/suspects. The node hands over its slots after the response, so the next nodes must know
// the suspects before that.
func (g *restrictionRoutes) reportSuspects(w http.ResponseWriter, r *http.Request) error {
	command := tenants.ReportSuspects{Node: api.NodeID(r.PathValue("id"))}
	if problem := decodeLenient(r, &command.SuspectReport); problem != nil {
		return problem
	}
	if problem := command.Validate(); problem != nil {
		return problem
	}
	result, err := g.commands.propose(w, r, command)
	if err != nil {
		return err
	}
	if change, problem := g.replica.State().History().Change(result.Change); problem == nil && !result.Replayed {
		g.logger.Warn("a key is suspended", "key", change.Key, "detail", change.Detail)
	}
	return g.respondWhenInformed(w, r, result)
}

// resumeKeys answers POST /v1/keys/resume.
func (g *restrictionRoutes) resumeKeys(w http.ResponseWriter, r *http.Request) error {
	var command tenants.ResumeKeys
	if problem := decodeStrict(r, &command.KeyResume); problem != nil {
		return problem
	}
	if problem := command.Validate(); problem != nil {
		return problem
	}
	if problem := g.replica.State().Tenants().CheckOwner(command.Key); problem != nil && scopeOf(r) != nil { // only an operator may end a doubt
		return problem
	}
	if problem := checkGroups(g.replica.State(), command.Key); problem != nil {
		return problem
	}
	named := command.Life
	command.Life = nil // the leader checks it, not the state machine
	result, err := g.owners.propose(w, r, command.Key, named, command)
	if err != nil {
		return err
	}
	return g.respondWhenInformed(w, r, result)
}

func (g *restrictionRoutes) respondWhenInformed(w http.ResponseWriter, r *http.Request, result fsm.Result) error {
	response := api.ChangeResponse{Change: result.Change, Version: result.Version}
	if late := g.informed.await(r.Context(), g.replica); len(late) > 0 {
		response.Note = fmt.Sprintf("recorded; nodes that learn of it with their next beat: %d, such as %s", len(late), late[0])
	}
	return writeJSON(w, http.StatusOK, response)
}

// restrictionsFor returns the restrictions for a node that has the given revision, or nil if that is the current one.
func restrictionsFor(state *fsm.State, has uint64) *api.Restrictions {
	if has == state.Tenants().RestrictionsRevision() {
		return nil
	}
	return nodeRestrictions(state)
}

// nodeRestrictions returns the restrictions with the limits and the programs.
func nodeRestrictions(state *fsm.State) *api.Restrictions {
	list, limits := state.Tenants().Restrictions(time.Now()), state.Tenants().Limits()
	if len(limits.Keys) > 0 || limits.Default != (api.Limits{}) {
		list.Limits = &limits
	}
	if programs := state.Tenants().Programs(); programs.Revision > 0 {
		list.Programs = &programs
	}
	return &list
}

// informedNodes has what each node has said about the restrictions in its last beat.
type informedNodes struct {
	mu      sync.Mutex
	nodes   map[api.NodeID]informedNode
	changed chan struct{} // closed at the next beat; nil: no request waits
}

type informedNode struct {
	revision *uint64 // nil: the node knows no restrictions
	enforces api.Enforcement
}

// exchange records a node's beat, and returns the restrictions for the response.
func (n *informedNodes) exchange(state *fsm.State, id api.NodeID, beat api.Beat) *api.Restrictions {
	n.record(state, id, informedNode{beat.Restrictions, beat.Enforces})
	if beat.Restrictions == nil {
		return nil
	}
	return restrictionsFor(state, *beat.Restrictions)
}

func (n *informedNodes) record(state *fsm.State, id api.NodeID, node informedNode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes == nil {
		n.nodes = make(map[api.NodeID]informedNode)
	}
	before := len(n.nodes)
	n.nodes[id] = node
	if count := len(n.nodes); count > before && count&(count-1) == 0 { // whenever the number has doubled
		maps.DeleteFunc(n.nodes, func(id api.NodeID, _ informedNode) bool { return state.Nodes.Get(id) == nil })
	}
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}

// await waits until the nodes that are up have the current restrictions. It returns those that have not after informTimeout.
func (n *informedNodes) await(ctx context.Context, replica Replica) []api.NodeID {
	ctx, cancel := context.WithTimeout(ctx, informTimeout)
	defer cancel()
	revision := replica.State().Tenants().RestrictionsRevision()
	for {
		late, changed := n.lacking(replica.State(), revision)
		if len(late) == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return late
		}
	}
}

func (n *informedNodes) lacking(state *fsm.State, revision uint64) (late []api.NodeID, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, node := range state.Nodes.List() {
		said, heard := n.nodes[node.Registration.ID]
		has := said.revision // a higher one than the state's is from before a restore
		if node.Status != api.NodeDown && !node.Static() && (!heard || has != nil && (*has < revision || *has > state.Tenants().RestrictionsRevision())) {
			late = append(late, node.Registration.ID)
		}
	}
	if n.changed == nil {
		n.changed = make(chan struct{})
	}
	return late, n.changed
}

// enforcing returns the nodes that are not down, and whose beats name an enforcement. Static nodes have none.
func (n *informedNodes) enforcing(state *fsm.State, enforces api.Enforcement) (ids []api.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, node := range state.Nodes.List() {
		if said, heard := n.nodes[node.Registration.ID]; node.Status != api.NodeDown && (heard || node.Static()) && said.enforces == enforces {
			ids = append(ids, node.Registration.ID)
		}
	}
	return ids
}
