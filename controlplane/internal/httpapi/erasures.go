package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// keyErasePath takes as long as a node needs for the deletion.
	keyErasePath = "/v1/keys/erase"
	// erasureProblemMax is how many bytes of a node's problem are kept.
	erasureProblemMax = 400
)

// erasureRoutes erase keys, and hand the nodes their tasks.
type erasureRoutes struct {
	replica  Replica
	commands *commandWriter
	nodes    *keyNodes
	archive  *archiveRoutes
	lives    *lifeRoutes
	owners   keyOwners
}

func (g *erasureRoutes) routes() []route {
	return []route{
		{"POST", keyErasePath, onLeader, g.eraseKey},
		{"GET", "/v1/keys/erasures", onLeaderOrStale, g.listErasures},
		{"GET", "/v1/keys/erased", onLeader, g.listErased},
		{"GET", "/v1/keys/erasures/{id}", onLeader, g.showErasure},
		{"POST", "/v1/nodes/{id}/erasures", onLeader, g.reportErasures},
	}
}

// eraseKey answers POST /v1/keys/erase. It responds after the deletion, when the nodes have their tasks.
func (g *erasureRoutes) eraseKey(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyDelete
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	key, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	if problem := checkGroups(g.replica.State(), asked.Key); problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	aim := g.owners.aim(r, key, asked.Life)
	aim.erases = true
	encoded := api.EncodeKey(key)
	begun, err := aim.begin(w, r, tenants.BeginErasure{Key: encoded, Slot: nodes.View().Slot(key)}, func(id api.ChangeID) bool {
		_, isKnown := g.replica.State().Tenants().Erasure(id) // one that has failed is not
		return isKnown
	})
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(progress func(api.KeyProgress)) (any, error) {
		if err := g.erase(ctx, r, nodes, aim, begun, progress); err != nil {
			return nil, err
		}
		erasure, _ := g.replica.State().Tenants().Erasure(begun.Change)
		erasure.Key = encoded
		return api.ErasureResponse{Erasure: erasure, Note: api.ErasureOutOfReach}, nil
	})
}

// erase does what earlier attempts have left to do.
func (g *erasureRoutes) erase(ctx context.Context, r *http.Request, nodes *slotclient.Client, aim *keyAim, begun fsm.Result, progress func(api.KeyProgress)) error {
	state, key := g.replica.State(), api.EncodeKey(aim.key)
	switch earlier, _ := state.Tenants().Erasure(begun.Change); {
	case !begun.Replayed || earlier.Status == api.ErasureDeleting:
		deleted, failure := aim.deleteKey(ctx, nodes, keychange.Delete{Key: key, IsErasure: true}, progress)
		start := tenants.StartErasure{
			ID: begun.Change, Key: key, Position: api.LogPosition{Epoch: deleted.Epoch, Seq: uint64(deleted.Seq)},
			Found: deleted.Found || begun.Replayed,
		}
		if err := g.start(r, start, failure, begun.Replayed); err != nil {
			return err
		}
	case !state.Tenants().KnowsOf(key) || state.History().MayHaveChangedOwner(key, begun.Change):
		return nil
	default: // the key is deleted, so one that has the name now is the next owner's, with its hosts and limits
		present, err := keychange.AwaitLife(ctx, nodes, aim.key)
		if present != "" {
			return nil
		} else if err != nil && api.CodeOf(err) != api.CodeUnsupported {
			return err
		}
	}
	return g.lives.change(r, aim.key, tenants.ChangeLife{Ended: api.LifeUnknown, IsErased: true})
}

// start records the outcome of a deletion, also if the client has gone. If that is not known, the erasure stays in the list.
func (g *erasureRoutes) start(r *http.Request, command tenants.StartErasure, failure error, isRepeated bool) error {
	if command.Refused = api.CodeOf(failure); failure != nil && (isRepeated || command.Refused == api.CodeOutcomeUnknown || command.Refused == "") {
		return failure
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), keyResultTimeout)
	defer cancel()
	_, err := g.commands.proposer.Propose(ctx, fsm.By(actor(r)), command)
	if err != nil && failure == nil {
		return api.NewProblem(api.CodeAmbiguous, "the key is deleted, but its erasure may not have started: %v", err).WithNext("repeat the request")
	}
	return failure
}

// listErasures answers GET /v1/keys/erasures.
func (g *erasureRoutes) listErasures(w http.ResponseWriter, r *http.Request) error {
	list := g.replica.State().Tenants().Erasures()
	for i := range list.Erasures {
		g.archive.explainErasure(r, &list.Erasures[i])
	}
	if !seesKeys(r) {
		list = list.WithoutKeys()
	}
	return writeJSON(w, http.StatusOK, list)
}

// listErased answers GET /v1/keys/erased.
func (g *erasureRoutes) listErased(w http.ResponseWriter, r *http.Request) error {
	var slot *api.Slot
	if query := r.URL.Query(); query.Has("slot") {
		number, err := strconv.ParseUint(query.Get("slot"), 10, 16)
		if err != nil {
			return api.NewProblem(api.CodeInvalid, "%q is not the number of a slot", api.Truncate(query.Get("slot"))).InField("slot")
		}
		slot = new(api.Slot(number))
	}
	list := api.ErasedKeys{Keys: g.replica.State().Tenants().ErasedKeys(slot)}
	for i := 0; i < len(list.Keys) && !seesKeys(r); i++ {
		list.Keys[i].Key = ""
	}
	return writeJSON(w, http.StatusOK, list)
}

// showErasure answers GET /v1/keys/erasures/{id}.
func (g *erasureRoutes) showErasure(w http.ResponseWriter, r *http.Request) error {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	erasure, isKnown := g.replica.State().Tenants().Erasure(api.ChangeID(id))
	if err != nil || !isKnown {
		return api.NewProblem(api.CodeNotFound, "there is no erasure %s; the last %d that have ended are kept", api.Truncate(r.PathValue("id")), api.ErasuresMax)
	}
	if g.archive.explainErasure(r, &erasure); !seesKeys(r) {
		erasure = erasure.WithoutKey()
	}
	return writeJSON(w, http.StatusOK, erasure)
}

// reportErasures answers POST /v1/nodes/{id}/erasures.
func (g *erasureRoutes) reportErasures(w http.ResponseWriter, r *http.Request) error {
	command := tenants.ReportErasures{Node: api.NodeID(r.PathValue("id"))}
	if problem := decodeLenient(r, &command.ErasureReport); problem != nil {
		return problem
	}
	if len(command.Results) > api.ErasuresMax {
		return api.NewProblem(api.CodeInvalid, "a report has at most %d results", api.ErasuresMax).InField("results")
	}
	if problem := g.replica.State().Tenants().CheckErasing(command.Node, command.Store); problem != nil {
		return problem
	}
	for i, result := range command.Results {
		command.Results[i].Problem = result.Problem[:min(len(result.Problem), erasureProblemMax)]
	}
	if len(command.Results) > 0 {
		if _, err := g.commands.proposer.Propose(r.Context(), fsm.By(actor(r)), command); err != nil {
			return err
		}
	}
	return writeJSON(w, http.StatusOK, api.ErasureTasks{Tasks: append([]api.ErasureTask{}, g.replica.State().Tenants().ErasureTasks(command.Node)...)})
}
