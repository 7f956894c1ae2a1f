package httpapi

import (
	"cmp"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// lifeRoutes end and begin the lives of keys in the control plane, whichever route has deleted, created or restored the key.
type lifeRoutes struct {
	commands *commandWriter
	hosts    *domainRoutes
	informed *informedNodes
}

func (g *lifeRoutes) routes() []route {
	return []route{{"POST", "/v1/nodes/{id}/lives", onLeader, g.changeForNode}}
}

// changeForNode answers POST /v1/nodes/{id}/lives.
func (g *lifeRoutes) changeForNode(w http.ResponseWriter, r *http.Request) error {
	var asked api.LifeChanges
	if problem := decodeLenient(r, &asked); problem != nil {
		return problem
	}
	if len(asked.More) >= api.LifeChangesMax {
		return api.NewProblem(api.CodeInvalid, "a request changes at most %d lives", api.LifeChangesMax).InField("more")
	}
	var commands []tenants.ChangeLife
	for _, change := range append([]api.LifeChange{asked.LifeChange}, asked.More...) {
		key, problem := api.KeyDelete{Key: change.Key}.Decode()
		if problem != nil {
			return problem
		} else if len(change.Ended)+len(change.Begun) > api.RestoreTextMax {
			return api.NewProblem(api.CodeInvalid, "the ids of the lives have more than %d bytes", api.RestoreTextMax)
		} else if change.Begun == "" {
			change.Ended = cmp.Or(change.Ended, api.LifeUnknown)
		}
		change.Key = api.EncodeKey(key)
		commands = append(commands, tenants.ChangeLife{LifeChange: change})
	}
	if err := g.changeAll(r, commands); err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: g.commands.replica.State().Version()})
}

// hasLeftovers reports whether a key has hosts, limits or a pin. A deletion that was broken off leaves them. If a life is named, they must
// be known to belong to it.
func (g *lifeRoutes) hasLeftovers(key []byte, named api.Life) bool {
	state := g.commands.replica.State()
	if named != "" && state.Tenants().OwnerOf(api.EncodeKey(key)) != named {
		return false
	}
	return len(g.hosts.table().HostsOf(api.EncodeKey(key))) > 0 || state.Tenants().LimitsOf(key).Own != api.Limits{} || state.Placement.IsPinned(key)
}

// change returns when proxies and nodes know the result.
func (g *lifeRoutes) change(r *http.Request, key []byte, command tenants.ChangeLife) error {
	command.Key = api.EncodeKey(key)
	return g.changeAll(r, []tenants.ChangeLife{command})
}

// changeAll is change for several keys. It waits for proxies and nodes only once.
func (g *lifeRoutes) changeAll(r *http.Request, commands []tenants.ChangeLife) (err error) {
	revision := g.hosts.table().Revision
	hasBegun := false
	for _, command := range commands {
		if err == nil && command.MayChange(g.commands.replica.State().Tenants()) {
			err = g.commit(r, command)
			hasBegun = hasBegun || command.Begun != ""
		}
	}
	if err == nil && g.hosts.table().Revision != revision {
		_, err = g.hosts.awaitProxies(r.Context())
	}
	if err != nil {
		return api.NewProblem(api.CodeAmbiguous, "the key's state is changed, but its hosts, limits or pin may be as before: %v", err).
			WithNext("repeat a deletion; see stead domains, stead keys limit KEY and stead keys pin")
	}
	if hasBegun { // a key may be suspended no more
		g.informed.await(r.Context(), g.commands.replica)
	}
	return nil
}

// commit changes the hosts, limits and pin of a key.
func (g *lifeRoutes) commit(r *http.Request, command tenants.ChangeLife) (err error) {
	key, _ := api.DecodeKey(command.Key) // the caller has encoded it
	before := g.commands.replica.State()
	_, err = g.commands.proposer.Propose(r.Context(), fsm.By(actor(r)), command)
	if err == nil && command.Ended != "" && before.Placement.IsPinned(key) {
		err = changePins(r, g.commands, api.PlanRequest{Unpin: []string{command.Key}})
	}
	if pin := before.Tenants().EndedLife(command.Key, command.Begun).Pin; err == nil && pin.Node != "" && before.Ring().CheckTarget(pin.Node) == nil {
		err = changePins(r, g.commands, api.PlanRequest{Pin: []api.Pin{pin}})
	}
	return err
}
