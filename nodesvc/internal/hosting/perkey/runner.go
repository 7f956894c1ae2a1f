package perkey

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
)

// runner prepares what runs in a key's directory: the key's program, or an operator's command. It has what all runs share.
type runner struct {
	config       *Config
	life         *lifetime
	roster       *roster
	holder       *holder
	programs     *program.Host
	template     *template
	recent       *recentCounts
	failedStarts *failedStarts

	crashes    atomic.Uint64
	lastKilled atomic.Pointer[time.Time] // when a program has last outlasted its time after SIGTERM
}

// place puts the key's directory in place. With mayCreate, it first creates a key that does not exist.
func (n *runner) place(a *activation, mayCreate bool) error {
	if err := n.require(a, mayCreate); err != nil {
		return err
	}
	return a.files.place()
}

// require returns an error unless the store has the key's directory. It creates that of a group, and with mayCreate that of any key.
func (n *runner) require(a *activation, mayCreate bool) error {
	switch version, err := n.config.Store.DirectoryVersion(a.slot, a.key); {
	case err != nil || version != 0:
		return err
	case mayCreate || n.config.isGroup(a.key):
		return n.template.create(a, false, nil)
	default:
		return errUnknown()
	}
}

// chooseRelease gives the activation its release, and returns the recipe: for an operator's command, or with nil for the key's program.
// The directory is in place. After an error it is closed; otherwise the caller ends the release.
func (n *runner) chooseRelease(a *activation, command []string) (recipe program.Recipe, err error) {
	use := releases.Use{Slot: a.slot, Key: a.key, Held: a.held}
	if command == nil {
		use.Stop = func() { a.stopFor("the key gets another release") }
	}
	a.release, err = n.config.Releases.Begin(a.stopping, use)
	if err != nil {
		a.files.dir.Sleep()
		return recipe, err
	}
	recipe = n.config.recipeOf(a.release)
	if command != nil {
		recipe.Command = command
	}
	if len(recipe.Command) == 0 {
		a.release.End()
		a.files.dir.Sleep()
		return recipe, errNoCommand
	}
	if recipe.Mentions(releases.SecretPart) {
		recipe.Secret, err = a.release.Secret()
		if err != nil {
			a.release.End()
			a.files.dir.Sleep()
		}
	}
	return recipe, err
}

// spec returns what to start in an activation that has chosen its release.
func (n *runner) spec(a *activation, recipe program.Recipe) program.Spec {
	return program.Spec{
		Key: a.key, Dir: a.files.dir.Path(), Run: a.release, Recipe: recipe,
		Owner: registration{a, n.roster, n.life}, Recorder: recorder{a, n.recent},
	}
}

// registration implements program.Owner for an activation.
type registration struct {
	activation *activation
	roster     *roster
	life       *lifetime
}

func (r registration) Register(p *program.Program) {
	r.roster.register(r.activation, p)
}

func (r registration) Launched(p *program.Program) {
	r.roster.noteLaunch(r.activation, p)
}

// AwaitStuck lets neither the last cut nor the key's next program begin. If the sidecar has no time left, the writes are undone.
func (r registration) AwaitStuck(p *program.Program) {
	if !p.AwaitAll(r.life.patient) {
		r.activation.files.fail(errStuck, false)
	}
}

func (r registration) Unregister(p *program.Program) {
	r.roster.unregister(r.activation, p)
}
