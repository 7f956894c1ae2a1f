package sidecar

import (
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
)

// withOtherKeys adds the requests with which the service acts on any key of the cluster.
func (s *Sidecar) withOtherKeys(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch isSend := strings.HasPrefix(r.URL.Path, sendPrefix); {
		case !isSend:
			next.ServeHTTP(w, r)
		case !s.config.allowsKeys():
			api.NewProblem(api.CodeForbidden, "the service may not act on other keys").WithNext("start the sidecars with --allow-keys").WriteTo(w)
		default:
			s.local.sender.ServeHTTP(w, r)
		}
	})
}
