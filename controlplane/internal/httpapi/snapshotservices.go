package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/random"
)

// ownPart returns the state that a snapshot has for this service.
func (g *snapshotRoutes) ownPart(from *fsm.Cluster) (*fsm.State, *api.Problem) {
	own := g.replica.State().Settings
	if len(from.Added()) == 0 || !own.Added {
		return from.First(), nil
	}
	if state := from.Find(own.Service); state != nil {
		return state, nil
	}
	return nil, api.NewProblem(api.CodeServiceUnknown, "the snapshot has no service %s", own.Service).WithNext("stead snapshot inspect FILE")
}

// restoreAll restores each service of a snapshot, and adds those that the cluster lacks. Other services stay as they are.
//
// Each service takes a log entry of its own, so its size is limited as if it were alone. The first service comes last: a proxy believes a
// new control plane once that has the cluster's id, and must then find all services there.
func (g *snapshotRoutes) restoreAll(w http.ResponseWriter, r *http.Request, from *fsm.Cluster, force bool) error {
	if problem := checkRestoreOfAll(g.server.services.Cluster(), from, force); problem != nil {
		return problem
	}
	var changed api.ChangeResponse
	for done, state := range append(slices.Clone(from.Added()), from.First()) {
		into, err := g.serviceFor(r.Context(), actor(r), state)
		if err == nil {
			changed, err = into.control.Proposer.Restore(r.Context(), actor(r), state, true)
		}
		if err != nil {
			return partlyRestored(err, state.Settings.Service, done)
		}
	}
	changed.Note = fmt.Sprintf("restored %d services; slots wait until their nodes have reported what they hold", len(from.All()))
	return writeJSON(w, http.StatusOK, changed)
}

// checkRestoreOfAll refuses the snapshot before any service has changed, if one of them would refuse its part.
func checkRestoreOfAll(into, from *fsm.Cluster, force bool) *api.Problem {
	isInUse := func(s *fsm.State) bool {
		known := from.Find(s.Settings.Service)
		return !s.Fresh() && (known == nil || known.Cluster != s.Cluster)
	}
	first := into.First()
	isNew := first.Nodes.Count() == 0 && first.Archives.Current == nil && len(first.Tenants().Domains().Hosts) == len(first.Tenants().Domains().RouteHosts())
	isNew = isNew && (first.Fresh() || len(into.Added()) > 0) && !slices.ContainsFunc(into.Added(), isInUse) // or an earlier attempt has failed
	if problem := first.CheckRestore(from.First(), force || isNew); problem != nil {
		return problem
	}
	for _, state := range from.Added() {
		present := into.Find(state.Settings.Service)
		if present == first {
			return api.NewProblem(api.CodeConflict, "the first service of this cluster is named %s, like an added one in the snapshot", state.Settings.Service).
				WithNext("start the new members with --service %s", from.First().Settings.Service)
		}
		if present == nil {
			continue
		}
		if problem := into.CheckRestore(present, state, force); problem != nil {
			return problem
		}
	}
	return nil
}

// serviceFor returns the service that is to get a state. It adds an empty one if there is none with that name.
func (g *snapshotRoutes) serviceFor(ctx context.Context, actor string, state *fsm.State) (*Server, error) {
	if !state.Settings.Added {
		return g.server.first, nil
	}
	name := state.Settings.Service
	if g.server.named(name) == nil {
		founding := fsm.NewBootstrap(state.Settings, state.Level, random.Hex)
		if _, err := g.proposer.Propose(ctx, fsm.By(actor), fsm.AddService{Cluster: founding.Cluster, Settings: founding.Settings}); err != nil {
			return nil, err
		}
	}
	if server := g.server.named(name); server != nil {
		return server, nil
	}
	return nil, fsm.UnknownService(name)
}

// partlyRestored adds to an error how far a restore has come.
func partlyRestored(err error, service string, done int) error {
	code := api.CodeOf(err)
	if done == 0 || code == "" {
		return err
	}
	if code == api.CodeNoLeader { // the client would take it that nothing has changed
		code = api.CodeAmbiguous
	}
	return api.NewProblem(code, "%d services are restored, but %s is not: %v", done, service, err).WithNext("restore the snapshot again")
}
