package sidecar

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
)

// router has the checks of a request on the sidecar's port. Each mode chains those that it needs.
type router struct {
	env  *environment
	node *node.Node
}

// forThisNode refuses requests that are meant for another node, and those that a web page has sent past the proxies.
func (o router) forThisNode(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !o.node.Requests.RefuseMisdirected(w, r) {
			next.ServeHTTP(w, r)
		}
	})
}

// withInternal is forThisNode for slots with state. It passes requests of other nodes and of operators to internal, also while the service
// is unhealthy.
func (o router) withInternal(internal, next http.Handler) http.Handler {
	internal = o.node.API.Protect(internal)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if o.node.Requests.RefuseMisdirected(w, r) {
			return
		}
		switch {
		case strings.HasPrefix(r.URL.Path, nodesvc.InternalPrefix):
			internal.ServeHTTP(w, r)
		case api.IsReservedPath(r.URL.Path):
			refuseReserved(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func refuseReserved(w http.ResponseWriter, r *http.Request) {
	api.NewProblem(api.CodeNotFound, "%s is not served here: servers may take it for a path below %s, which only the sidecar may use",
		api.Truncate(r.URL.Path), nodesvc.InternalPrefix).WriteTo(w)
}

// withProbes passes probes to the service without a guard.
func (o router) withProbes(service, next http.Handler) http.Handler {
	checker := o.env.checker
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if checker.IsProbe(r) {
			service.ServeHTTP(w, checker.BareProbe(r))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// guard returns a handler that passes requests to upgrading if the service is healthy and the node's guard accepts them. It also has the
// node send alarms to plain, which switches no protocols, and the forwarder report refused connections.
func (o router) guard(plain, upgrading http.Handler) http.Handler {
	o.env.forwarder.Refused = o.noteRefusal
	o.node.AlarmSender.Handle(o.whileHealthy(plain))
	return o.whileHealthy(o.node.Guard(upgrading))
}

// whileHealthy passes requests on while the service is healthy.
func (o router) whileHealthy(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := o.env.checker.Healthy(r.Context())
		if err == nil {
			next.ServeHTTP(w, r)
			return
		}
		problem := api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
		if !o.isReplaced() {
			nodesvc.WriteError(w, r, problem)
			return
		}
		o.node.Guard(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { guard.SendAgain(w, r, problem) })).ServeHTTP(w, r)
	})
}

// isReplaced reports whether requests should wait for the ring in which other nodes serve in place of a service that has failed. In a cluster
// of caches, the proxies go to those at once.
func (o router) isReplaced() bool {
	view := o.node.View()
	return o.env.config.Node.OnDown == api.OnDownReset && view != nil && !view.Settings.Cache
}

// noteRefusal is called when the service has refused a connection. If other nodes stand in for it, it need not fail several checks first.
func (o router) noteRefusal(err error) (isReplaced bool) {
	view := o.node.View()
	if o.isReplaced() || view != nil && view.Settings.Cache {
		o.env.checker.SetProblem(fmt.Errorf("cannot connect to %s: %w", o.env.config.Upstream, err))
	}
	return o.isReplaced()
}
