package releases

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

// Placeholders in a command and its variables.
const (
	FilesPart  = "{release}"
	SecretPart = "{secret}"
)

const (
	// postponeTime is for how long a key tries no other release, after an attempt has failed for a reason that is not the release's.
	postponeTime = time.Minute
	// unknownWait is how long a key waits for a list that has its release. Its last node may have got that list a beat earlier.
	unknownWait = 3 * time.Second
	// reportTimeout is for how long a node tries to report a failed start.
	reportTimeout = 10 * time.Minute
	// failureTextMax is how many bytes of the reason and of the output of a failed start are kept.
	failureTextMax = 8 << 10
)

// Use says what is about to use a key's directory.
type Use struct {
	Slot api.Slot
	Key  []byte
	Held context.Context // keeps the slot
	// Stop is called when the key should run another release. It must not wait, and may be called after End. It is nil for an
	// operator's command, which gets the release of the key's data.
	Stop func()
}

// Run is one use of a key's directory, with one release and the same settings.
type Run struct {
	Use
	Release     api.Release // zero: the key has the sidecar's own command
	Files       string      // the directory of the release; empty: it has none
	Layers      []string    // the directories of the layers of Release.Image, the lowest first, each once; Files is empty then
	Env         []string    // of the release, and then of the key
	AlwaysAwake bool
	Alarms      *keyalarms.Draft // takes the changes of an upgrade; nil: the run is none
	CanFallBack bool             // the key has another release if this one does not start

	host     *Host
	hash     uint64
	placed   *placing // nil: the release has no files
	layers   []*placing
	traffic  *traffic             // nil without a release
	settings keysettings.Settings // as they are stored; changed with the Host locked
}

type traffic struct{ requests, errors atomic.Int64 }

// Begin chooses a key's release, and returns when its files are there. The caller has placed the directory before, so the data is never
// newer than the settings. After a success, it calls End.
func (h *Host) Begin(ctx context.Context, use Use) (*Run, error) {
	s, err := h.load(use.Slot, use.Key)
	if len(s.Alarms) > 0 { // the last upgrade has ended before it could store them
		if err := h.storeAlarms(use, s, s.Alarms); err != nil {
			return nil, err
		}
		s.Alarms = nil
	}
	r := &Run{Use: use, Env: s.Env, AlwaysAwake: s.AlwaysAwake, host: h, settings: s}
	switch {
	case s.AffectProgram() && !h.IsAllowed:
		return nil, api.NewProblem(api.CodeStateUnusable, "the key has settings, and its node has no --allow-deploy")
	case s.Program == "":
		return r, err
	case !h.awaitList(ctx, unknownWait, func(api.ProgramList) bool { return r.choose() }):
		return nil, api.NewProblem(api.CodeStateUnusable, "the node knows no release of %s for the key, which has run release %d", s.Program, s.Release()).
			WithNext("deploy the newest files with --dir or --image until there is that number, or choose a release: stead keys set KEY --release N --force")
	}
	r.Env = environment(r.Release, s.Env)
	if r.IsUpgrading() {
		r.Alarms = new(keyalarms.Draft)
	}
	if err = r.awaitFiles(ctx); err == nil {
		r.Files, r.Layers = r.placed.path(), pathsOf(r.layers)
		return r, nil
	}
	if r.End(); r.CanFallBack && ctx.Err() == nil {
		r.Postpone(err)
		return h.Begin(ctx, use)
	}
	return nil, api.NewProblem(api.CodeServiceUnhealthy, "cannot get the files of release %d of %s: %v", r.Release.Number, s.Program, err)
}

// environment returns the variables of a release, and then those of a key.
func environment(release api.Release, ofKey []string) []string {
	return slices.Concat(release.Env, ofKey, []string{"STEAD_RELEASE=" + strconv.Itoa(release.Number)})
}

// choose reads the list with the Host locked, so stopOutdated sees each run that an earlier list has led to.
func (r *Run) choose() (ok bool) {
	h := r.host
	h.mu.Lock()
	defer h.mu.Unlock()
	r.hash = h.node.View().Hash(r.Key)
	choices := r.settings.Choices(h.node.Restrictions.Programs(), r.hash)
	if len(choices) == 0 {
		return false
	}
	choices = r.narrow(choices, h.postponed[string(r.Key)])
	r.Release, r.CanFallBack, r.traffic = choices[0], len(choices) > 1, h.traffic.Of(r.settings.Program, choices[0].Number)
	h.runs[r] = true
	return true
}

// narrow returns the choices that are for this run. It stops the program when a postponed upgrade is due, since the key may never sleep.
func (r *Run) narrow(choices []api.Release, due time.Time) []api.Release {
	wait := time.Until(due)
	if wait > 0 && r.Stop != nil && len(choices) > 1 {
		time.AfterFunc(wait, r.Stop)
	}
	if wait > 0 || r.Stop == nil && r.settings.Release() > 0 {
		return choices[len(choices)-1:]
	}
	return choices
}

// awaitFiles gives up early if another release can serve the requests that wait.
func (r *Run) awaitFiles(ctx context.Context) (err error) {
	if r.CanFallBack {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, prepareWait)
		defer cancel()
	}
	r.placed, r.layers, err = r.host.files.getAll(ctx, r.Release)
	return err
}

// End says that nothing uses the directory any more.
func (r *Run) End() {
	r.host.mu.Lock()
	defer r.host.mu.Unlock()
	delete(r.host.runs, r)
}

// Program returns the name of the key's program, or "" if the key has the sidecar's own command.
func (r *Run) Program() string {
	r.host.mu.Lock()
	defer r.host.mu.Unlock()
	return r.settings.Program
}

// Secret returns the key's secret, which is replicated by then.
func (r *Run) Secret() (string, error) {
	if r.settings.Secret != "" {
		return r.settings.Secret, nil
	}
	if !r.host.IsAllowed {
		return "", errNotAllowed
	}
	if err := r.host.allowSettings(r.Held); err != nil {
		return "", err
	}
	next := r.settings
	err := r.host.edit(r.Held, r.Slot, r.Key, func(s *keysettings.Settings) error {
		s.Secret = cmp.Or(s.Secret, hex.EncodeToString(secrets.New()))
		next.Secret = s.Secret
		return nil
	})
	if err != nil {
		return "", err
	}
	r.store(next)
	return next.Secret, nil
}

func (r *Run) store(next keysettings.Settings) {
	r.host.mu.Lock()
	defer r.host.mu.Unlock()
	r.settings = next
}

// Count counts a request that the program has got.
func (r *Run) Count(isError bool) {
	if r.traffic == nil {
		return
	}
	if r.traffic.requests.Add(1); isError {
		r.traffic.errors.Add(1)
	}
}
