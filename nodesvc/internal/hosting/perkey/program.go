package perkey

import (
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

// awaitStatus waits until the reaper has reported a program that is known to be ending.
func (a *activation) awaitStatus() {
	select {
	case <-a.program.Ended():
	case <-a.hurried.Done():
	case <-time.After(endTimeout):
	}
}

// Local returns a handler that passes the requests of programs on to next, each for the key of its program. The first segment of the
// path says which one that is.
func (k *Keeper) Local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		var key []byte
		var release *releases.Run
		a, _ := k.roster.withToken(token)
		if a != nil {
			key, release = a.key, a.release
		}
		if tried, isTried := k.trials.Load(token); isTried {
			t := tried.(*trial)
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

// spec returns what the activation starts. It has chosen its release.
func (a *activation) spec() program.Spec {
	return program.Spec{Key: a.key, Dir: a.files.dir.Path(), Run: a.release, Recipe: a.recipe, Owner: registration{a}, Recorder: recorder{a}}
}

// registration implements program.Owner for an activation.
type registration struct{ activation *activation }

func (r registration) Register(p *program.Program) {
	r.activation.keeper.roster.register(r.activation, p)
}

func (r registration) Launched(p *program.Program) {
	r.activation.keeper.roster.noteLaunch(r.activation, p)
}

// AwaitStuck lets neither the last cut nor the key's next program begin. If the sidecar has no time left, the writes are undone.
func (r registration) AwaitStuck(p *program.Program) {
	if !p.AwaitAll(r.activation.keeper.life.patient) {
		r.activation.files.fail(errStuck, false)
	}
}

func (r registration) Unregister(p *program.Program) {
	r.activation.keeper.roster.unregister(r.activation, p)
}
