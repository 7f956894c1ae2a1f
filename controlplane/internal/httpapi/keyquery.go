package httpapi

import (
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysql"
)

// keyQueryRoutes run operators' SQL statements on the databases of keys.
type keyQueryRoutes struct {
	replica  Replica
	nodes    *keyNodes
	gatherer *keysql.Gatherer
}

func (g *keyQueryRoutes) routes() []route {
	return []route{{"POST", "/v1/keys/sql", anyMember, g.query}}
}

// query answers POST /v1/keys/sql.
func (g *keyQueryRoutes) query(w http.ResponseWriter, r *http.Request) error {
	var query api.KeyQuery
	if problem := decodeStrict(r, &query); problem != nil {
		return problem
	}
	if problem := query.Validate(); problem != nil {
		return problem
	}
	if problem := g.requireDatabases(); problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	return g.gatherer.Serve(ctx, w, nodes, query)
}

// requireDatabases refuses a cluster that is known to replicate no databases. A sidecar without state would forward the member's request.
func (g *keyQueryRoutes) requireDatabases() *api.Problem {
	const needs = "queries need a service behind stead sidecar with --sqlite or --per-key"
	state := g.replica.State()
	kinds := state.Nodes.Kinds()
	switch {
	case len(kinds) > 0 && !slices.ContainsFunc(kinds, func(k api.Kind) bool { return k.RunsPrograms() || k.Serves(api.KindSQLite) }):
		return api.NewProblem(api.CodeUnsupported, "%s; this one is %s", needs, kinds[0].Describe())
	case state.Settings.State != api.StateManaged:
		return api.NewProblem(api.CodeUnsupported, "%s; this cluster replicates no state", needs)
	default:
		return nil
	}
}
