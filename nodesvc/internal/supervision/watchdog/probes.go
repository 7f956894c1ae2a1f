package watchdog

import (
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
)

// IsProbe reports whether a request only asks for the service's health. One that a proxy or a direct client has routed does not,
// whatever its path: it names a key or the cluster.
func (c *Checker) IsProbe(r *http.Request) bool {
	path, _, _ := strings.Cut(r.RequestURI, "?")
	return path == c.path &&
		(r.Method == http.MethodGet || r.Method == http.MethodHead) && r.ContentLength == 0 &&
		r.Header[api.HeaderKey] == nil && r.Header[api.HeaderCluster] == nil
}

// BareProbe returns a probe as the sidecar sends its own. It passes no guard, so it has nothing in which the service could find a key.
func (c *Checker) BareProbe(r *http.Request) *http.Request {
	probe := r.WithContext(r.Context()) // a copy
	probe.RequestURI = c.path
	c.setHeaders(probe, c.usesDomain.Load())
	return probe
}
