package perkey

import (
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

// Local returns a handler that passes the requests of programs on to next, each for the key of its program. The first segment of the
// path says which one that is.
func (q *Requests) Local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		var key []byte
		var release *releases.Run
		a, _ := q.roster.withToken(token)
		if a != nil {
			key, release = a.key, a.release
		}
		if t := q.trials.withToken(token); t != nil {
			key, release = t.key, t.release
			if t.refuses(strings.TrimPrefix(r.URL.Path, "/"+token)) {
				errInTrial.WriteTo(w)
				return
			}
		}
		if release == nil {
			api.NewProblem(api.CodeForbidden, "the URL does not begin with the variable STEAD_SIDECAR of a program that runs").WriteTo(w)
			return
		}
		if named := r.Header.Get(api.HeaderKey); named != "" {
			if other, _ := api.DecodeKey(named); string(other) != string(key) {
				api.NewProblem(api.CodeForbidden, "a program can act only for its own key").WriteTo(w)
				return
			}
		}
		r.Header.Set(api.HeaderKey, api.EncodeKey(key))
		http.StripPrefix("/"+token, next).ServeHTTP(w, r.WithContext(keyalarms.WithDraft(r.Context(), release.Alarms)))
	})
}
