package guard

import (
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// servedRoles are the roles whose requests reach the service. Readers and members of the control plane have
// certificates too, but may not use the service.
var servedRoles = []transport.Role{transport.RoleProxy, transport.RoleNode, transport.RoleOperator, transport.RoleClient}

// checkCaller refuses a request over TLS from a caller without one of these roles, or of another service. Without TLS, callers are not
// known.
func (g *Guard) checkCaller(r *http.Request) *api.Problem {
	if r.TLS == nil {
		return nil
	}
	caller, known := transport.PeerIdentity(r.TLS)
	if known && slices.Contains(servedRoles, caller.Role) {
		return g.checkService(caller)
	}
	return api.NewProblem(api.CodeForbidden, "only proxies, nodes, operators and clients may use the service, not %q", caller)
}

// RefuseOtherService responds to a request of a node of another service, and reports whether it did.
func (g *Guard) RefuseOtherService(w http.ResponseWriter, r *http.Request) (refused bool) {
	caller, _ := transport.PeerIdentity(r.TLS)
	problem := g.checkService(caller)
	if problem != nil {
		g.Responder.Refuse(w, r, problem)
	}
	return problem != nil
}

func (g *Guard) checkService(caller transport.Identity) *api.Problem {
	switch {
	case g.Trusts(caller):
		return nil
	case g.Slots.View() == nil: // the first service's certificates may name it or not, and only a ring says which service that is
		return endpoint.NoRing()
	}
	return api.NewProblem(api.CodeForbidden, "%s belongs to another service than this node", caller)
}

// removeNodeHeaders removes the headers of alarms and jobs, in any spelling. The node sends these itself, past the guard.
func removeNodeHeaders(header http.Header) {
	for name := range header {
		for _, own := range [...]string{api.HeaderAlarm, api.HeaderAlarmAttempt, api.HeaderJob} {
			if len(name) == len(own) && wire.SameName([]byte(name), own) {
				delete(header, name)
			}
		}
	}
}
