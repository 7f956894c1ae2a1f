package perkey

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

// awaitStatus waits until the reaper has reported a program that is known to be ending.
func (a *activation) awaitStatus() {
	select {
	case <-a.program.Ended():
	case <-a.hurried.Done():
	case <-time.After(endTimeout):
	}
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
