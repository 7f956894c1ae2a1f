package sidecar

import (
	"net/http"

	"github.com/stead-io/stead/api"
)

// isProbe reports whether a request only asks for the service's health. One that a proxy or a direct client has routed does not,
// whatever its path: it names a key or the cluster.
func (s *Sidecar) isProbe(r *http.Request) bool {
	return rawPath(r.RequestURI) == s.config.HealthPath && s.programs == nil &&
		(r.Method == http.MethodGet || r.Method == http.MethodHead) && r.ContentLength == 0 &&
		r.Header[api.HeaderKey] == nil && r.Header[api.HeaderCluster] == nil
}

// bareProbe returns a probe as the sidecar sends its own. It passes no guard, so it has nothing in which the service could find a key.
func (s *Sidecar) bareProbe(r *http.Request) *http.Request {
	probe := r.WithContext(r.Context()) // a copy
	probe.RequestURI = s.config.HealthPath
	s.checker.setHeaders(probe, s.checker.usesDomain.Load())
	return probe
}
