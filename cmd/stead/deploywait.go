package main

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
)

// try starts a release for as many keys as stop its rollout if they fail. A key for which no other release starts either does not count,
// unless all are such keys.
func (r *rollout) try(release api.Release) error {
	census, err := r.nodes.Census(r.command.Context())
	if err != nil {
		return fmt.Errorf("cannot try the release: %w", err)
	}
	before := *census.Counts.Of(r.name, release.Number)
	var keys []string
	for _, failure := range before.Failures { // clients may have been faster
		keys = append(keys, failure.Key)
	}
	keys = slices.Concat(keys, *census.SomeDue.Of(r.name, release.Number), *census.SomeBroken.Of(r.name, release.Number))
	var started, failed int
	var shown []releasecall.Failure
	for i := 0; i < len(keys) && started+failed < api.ReleaseFailuresMax; i++ {
		r.line.draw(started+failed, api.ReleaseFailuresMax, "starting "+printableKey(keys[i]))
		settings, err := r.start(keys[i])
		for _, failure := range settings.Failed {
			if failure.Release == release.Number && (err == nil || shown == nil) {
				shown = []releasecall.Failure{{Key: keys[i], FailedStart: failure}}
			}
		}
		switch r.line.end(); {
		case err != nil:
			r.say("cannot start %s: %v", printableKey(keys[i]), err)
		case settings.Release == release.Number:
			started++
		default:
			failed++
		}
	}
	if err := r.read(); err != nil {
		return fmt.Errorf("cannot tell whether the release has started: %w", err)
	}
	started, failed = started+before.Keys, max(failed, len(r.program.Release(release.Number).Failures))
	switch {
	case failed == 0 && started > 0:
		r.say("release %d has started for %s", release.Number, plural(started, "key"))
		return nil
	case failed+before.Failed+before.Due == 0:
		r.say("no key is due for release %d, so it was not tried", release.Number)
		return nil
	case failed == 0 && shown == nil:
		return advisedError{fmt.Errorf("release %d is deployed, but no key could try it", release.Number), "see: stead programs"}
	}
	listedRelease{Program: r.name, Count: releasecall.Count{Failures: shown}}.writeProblems(r.command.ErrOrStderr())
	return advisedError{fmt.Errorf("release %d has not started for %s", release.Number, plural(max(failed, 1), "key")),
		"deploy a correction, or: stead programs rollback " + r.name}
}

// start returns the settings of a key when its program has started, or has failed to.
func (r *rollout) start(encoded string) (settings api.KeySettings, err error) {
	ctx := r.command.Context()
	key, err := api.DecodeKey(encoded)
	for change := (api.KeyChange{Result: releasecall.Starting}); err == nil && change.Result == releasecall.Starting; {
		change, err = keyclient.Client{Nodes: r.nodes.Client}.Change(ctx, slotclient.Request{Method: http.MethodPost, Target: releasecall.StartPath}, key)
	}
	detail, unknown := r.Key(ctx, key)
	if detail.Process != nil && detail.Process.Settings != nil {
		settings = *detail.Process.Settings
	}
	return settings, cmp.Or(err, unknown)
}
