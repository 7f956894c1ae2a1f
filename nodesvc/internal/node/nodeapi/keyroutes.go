package nodeapi

import (
	"log/slog"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// KeyFunc serves a request below api.NodeKeysPath. It returns an error only before it has begun to respond.
type KeyFunc func(w http.ResponseWriter, r *http.Request) error

// KeyHandler returns a handler for a service's own path below api.NodeKeysPath. It is [OperatorHandler], but also serves the members of
// the control plane, who ask for operators.
func (s *Routes) KeyHandler(serve KeyFunc) http.Handler {
	return keyHandler(endpoint.KeyRoute{Serve: serve}, s.Logger)
}

// PeerHandler is [Routes.KeyHandler] for a request that other nodes may send too.
func (s *Routes) PeerHandler(serve KeyFunc) http.Handler {
	return keyHandler(endpoint.KeyRoute{Serve: serve, ForNodes: true}, s.Logger)
}

func keyHandler(route endpoint.KeyRoute, logger *slog.Logger) http.Handler {
	roles := []transport.Role{transport.RoleOperator, transport.RoleMember}
	if route.ForNodes {
		roles = append(roles, transport.RoleNode)
	}
	return forRoles(roles, withActor(withoutStalls(func(w http.ResponseWriter, r *http.Request) {
		err := route.Serve(w, r)
		if err == nil {
			return
		}
		problem := endpoint.ProblemOf(err)
		if problem.Code == api.CodeInternal {
			logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
		}
		problem.WriteTo(w)
	})))
}
