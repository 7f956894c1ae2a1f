package nodeapi

import (
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// forOperators refuses everyone but operators, if there is TLS. [Routes.Protect] has refused visitors before.
func forOperators(next http.HandlerFunc) http.HandlerFunc {
	return forRoles([]transport.Role{transport.RoleOperator}, next)
}

func forRoles(roles []transport.Role, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil && !slices.ContainsFunc(roles, func(role transport.Role) bool { return hasRole(r, role) }) {
			api.NewProblem(api.CodeForbidden, "%s is only for operators who connect to the node directly", api.Truncate(r.URL.Path)).WriteTo(w)
			return
		}
		next(w, r)
	}
}

// forActors is forOperators for requests that also have to name the operator.
func forActors(next http.HandlerFunc) http.HandlerFunc { return forOperators(withActor(next)) }

func withActor(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderActor) == "" {
			api.NewProblem(api.CodeForbidden, "the request does not name the operator").WithNext("add the header %s", api.HeaderActor).WriteTo(w)
			return
		}
		next(w, r)
	}
}

// OperatorHandler returns a handler for requests of operators who connect to the node directly and name themselves in the header
// Stead-Actor. It belongs behind [Routes.Protect]. A request may take as long as it needs, but neither its body
// nor its response may stall. It is for services that add paths of their own below api.ReservedPrefix.
func OperatorHandler(next http.HandlerFunc) http.Handler { return forActors(withoutStalls(next)) }

// hasRole reports whether the caller's certificate has the role.
func hasRole(r *http.Request, role transport.Role) bool {
	caller, known := transport.PeerIdentity(r.TLS)
	return known && caller.Role == role
}
