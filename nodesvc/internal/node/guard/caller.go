package guard

import (
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/wire"
)

// servedRoles are the roles whose requests reach the service. Readers and members of the control plane have
// certificates too, but may not use the service.
var servedRoles = []transport.Role{transport.RoleProxy, transport.RoleNode, transport.RoleOperator, transport.RoleClient}

// checkCaller refuses a request over TLS from a caller without one of these roles. Without TLS, callers are not
// known.
func checkCaller(r *http.Request) *api.Problem {
	if r.TLS == nil {
		return nil
	}
	caller, known := transport.PeerIdentity(r.TLS)
	if known && slices.Contains(servedRoles, caller.Role) {
		return nil
	}
	return api.NewProblem(api.CodeForbidden, "only proxies, nodes, operators and clients may use the service, not %q", caller)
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
