package guard

import (
	"net/http"

	"github.com/stead-io/stead/api"
)

// RefuseMisdirected responds to a request that should not have come to this node's port, and reports whether it did. Such a request is
// for another node, or a web page has sent it past the proxies.
//
// The guard and package nodeapi call it, so only handlers around them need to.
func (g *Guard) RefuseMisdirected(w http.ResponseWriter, r *http.Request) (refused bool) {
	problem := g.checkUnrouted(r)
	if g.Responder.refuseWrongNode(w, r, problem != nil) {
		return true
	}
	if problem != nil {
		g.Responder.Refuse(w, r, problem)
	}
	return problem != nil
}

// checkUnrouted refuses a page that poses as a proxy. A visitor's request has the host and origin of the service, so those say nothing.
// But proxies and client libraries show a certificate or the cluster's id, and Stead tells that id to no page.
func (g *Guard) checkUnrouted(r *http.Request) *api.Problem {
	clusters := r.Header[api.HeaderCluster]
	namesCluster := len(clusters) > 0 && !g.Responder.isOtherCluster(clusters)
	if namesCluster || r.TLS != nil || g.Public.HasAccepted(r) {
		return nil
	}
	return g.Pages.Check(r)
}

// Private returns a handler for the node's own routes, see nodesvc.Node.Private. Here, the cluster's id does not excuse a page.
func (g *Guard) Private(next http.Handler) http.Handler {
	next = g.Pages.Wrap(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case g.RefuseMisdirected(w, r), g.RefuseOtherService(w, r):
		case isOfVisitor(r.Header):
			g.Responder.Refuse(w, r, api.NewProblem(api.CodeForbidden, "%s is only for operators who connect to the node directly", api.Truncate(r.URL.Path)))
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// isOfVisitor reports whether a proxy or a client library has routed a request. Not all of those have a key, but all name the cluster.
// Operators and members that name it also name themselves, in a header that proxies and libraries remove.
func isOfVisitor(header http.Header) bool {
	return header.Get(api.HeaderKey) != "" || header[api.HeaderCluster] != nil && header[api.HeaderActor] == nil
}
