package httpapi

import (
	"cmp"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
)

// lifeRoutes end and begin the lives of keys in the control plane, whichever route has deleted, created or restored the key.
type lifeRoutes struct {
	commands *commandWriter
	hosts    *domainRoutes
	informed *informedNodes
}

func (g *lifeRoutes) routes() []route {
	return []route{
		{"POST", "/v1/nodes/{id}/lives", onLeader, g.changeForNode},
		{"POST", "/v1/nodes/{id}/domains/remove", onLeader, g.changeForNode},
	}
}

// changeForNode answers both routes. Nodes below api.LivesLevel use the second one, and send only the key that they have deleted.
func (g *lifeRoutes) changeForNode(w http.ResponseWriter, r *http.Request) error {
	var asked api.LifeChange
	if problem := decodeLenient(r, &asked); problem != nil {
		return problem
	}
	key, problem := api.KeyDelete{Key: asked.Key}.Decode()
	if problem != nil {
		return problem
	} else if len(asked.Ended)+len(asked.Begun) > api.RestoreTextMax {
		return api.NewProblem(api.CodeInvalid, "the ids of the lives have more than %d bytes", api.RestoreTextMax)
	} else if asked.Begun == "" {
		asked.Ended = cmp.Or(asked.Ended, api.LifeUnknown)
	}
	if err := g.change(r, key, fsm.ChangeLife{LifeChange: asked}); err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: g.commands.replica.State().Version()})
}

// hasLeftovers reports whether a key has hosts, limits or a pin. A deletion that was broken off leaves them.
func (g *lifeRoutes) hasLeftovers(key []byte) bool {
	state := g.commands.replica.State()
	return len(g.hosts.table().HostsOf(api.EncodeKey(key))) > 0 || state.LimitsOf(key).Own != api.Limits{} || state.IsPinned(key)
}

// change returns when proxies and nodes know the result. Below api.LivesLevel, the cluster remembers nothing of a life.
func (g *lifeRoutes) change(r *http.Request, key []byte, command fsm.ChangeLife) (err error) {
	command.Key = api.EncodeKey(key)
	before := g.commands.replica.State()
	if !before.KnowsOf(command.Key) {
		return nil
	}
	propose := func(command fsm.Command) error {
		_, err := g.commands.proposer.Propose(r.Context(), fsm.By(actor(r)), command)
		return err
	}
	if before.Level >= api.LivesLevel {
		err = propose(command)
	} else if limits := before.LimitsOf(key).Own; command.Ended != "" && limits != (api.Limits{}) {
		err = propose(fsm.ChangeLimits{LimitChange: limits.Clear(key)})
	}
	if err == nil && command.Ended != "" && before.Level < api.LivesLevel && len(g.hosts.table().HostsOf(command.Key)) > 0 {
		err = propose(fsm.RemoveDomains{Key: command.Key})
	}
	if err == nil && command.Ended != "" && before.IsPinned(key) {
		err = changePins(r, g.commands, api.PlanRequest{Unpin: []string{command.Key}})
	}
	if pin := before.EndedLife(command.Key, command.Begun).Pin; err == nil && pin.Node != "" && before.CheckTarget(pin.Node) == nil {
		err = changePins(r, g.commands, api.PlanRequest{Pin: []api.Pin{pin}})
	}
	if err == nil && g.hosts.table().Revision != fsm.DomainsOf(before).Revision {
		_, err = g.hosts.awaitProxies(r.Context())
	}
	if err != nil {
		return api.NewProblem(api.CodeAmbiguous, "the key's state is changed, but its hosts, limits or pin may be as before: %v", err).
			WithNext("repeat a deletion; see stead domains, stead keys limit KEY and stead keys pin")
	}
	if command.Begun != "" { // the key may be suspended no more
		g.informed.await(r.Context(), g.commands.replica)
	}
	return nil
}
