package nodeapi

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
)

// withGuardedKey serves a client's request for alarms, with the key that the guard has found.
func withGuardedKey(serve keyalarms.ServeKey) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := error(noKeyForAlarms)
		if key := guard.KeyOf(r.Context()); key != nil {
			err = serve(w, r, key)
		}
		if err != nil {
			guard.WriteError(w, r, err)
		}
	}
}

var noKeyForAlarms = api.NewProblem(api.CodeNoKey, "an alarm belongs to a sharding key, and the request has none")

func withoutVisitors(alarms http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderVisitor) != "" {
			api.NewProblem(api.CodeForbidden, "clients cannot use the alarms of this service").
				WithNext("an operator can allow that: stead proxy --refuse-alarms=false").WriteTo(w)
			return
		}
		alarms.ServeHTTP(w, r)
	})
}
