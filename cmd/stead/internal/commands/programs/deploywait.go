package programs

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// triedKey is what has become of a key that was started for a release.
type triedKey struct {
	key      string // as api.EncodeKey returns it
	settings api.KeySettings
	crash    *api.FailedStart // after the release had started
	err      error
}

// triedKeys sums up the keys that were started for a release.
type triedKeys struct {
	release         int
	started, failed int
	crashes         []releasecall.Failure
	shown           []releasecall.Failure // at most one failed start
}

// try starts a release for as many keys as stop its rollout if they fail, and watches their programs. A key for which no other release
// starts either does not count, unless all are such keys.
func (r *rollout) try(release api.Release) error {
	census, err := r.nodes.Census(r.session.Context())
	if err != nil {
		return fmt.Errorf("cannot try the release: %w", err)
	}
	number := release.Number
	before, upgraded := *census.Counts.Of(r.name, number), *census.SomeUpgraded.Of(r.name, number)
	var keys []string
	for _, failure := range before.Failures { // clients may have been faster
		keys = append(keys, failure.Key)
	}
	for _, key := range slices.Concat(*census.SomeDue.Of(r.name, number), upgraded, *census.SomeBroken.Of(r.name, number)) {
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	tried := r.startEnough(keys, number)
	if err := r.read(); err != nil {
		return fmt.Errorf("cannot tell whether the release has started: %w", err)
	}
	if len(upgraded) == 0 { // the census counts suspended keys, but does not name them
		tried.started += before.Keys
	}
	tried.failed = max(tried.failed, len(r.program.Release(number).Failures))
	return r.judge(tried, before)
}

// startEnough starts several keys at a time, so that their programs are watched together.
func (r *rollout) startEnough(keys []string, release int) triedKeys {
	tried := triedKeys{release: release}
	for len(keys) > 0 && tried.count() < api.ReleaseFailuresMax {
		batch := make([]triedKey, min(len(keys), api.ReleaseFailuresMax-tried.count()))
		r.line.Draw(tried.count(), api.ReleaseFailuresMax, "starting and watching "+output.PrintableKeys(keys[:len(batch)]))
		var starting sync.WaitGroup
		for i := range batch {
			starting.Go(func() { batch[i] = r.start(keys[i], release) })
		}
		starting.Wait()
		r.line.End()
		for _, one := range batch {
			if one.err != nil {
				r.session.Out.Say("cannot start %s: %v", output.PrintableKey(one.key), one.err)
			}
			tried.add(one)
		}
		keys = keys[len(batch):]
	}
	return tried
}

// start returns when a key's program has run for a while, or has failed.
func (r *rollout) start(encoded string, release int) triedKey {
	ctx := r.session.Context()
	key, err := api.DecodeKey(encoded)
	if err != nil {
		return triedKey{key: encoded, err: err}
	}
	crash, err := r.nodes.Try(ctx, key, release)
	detail, unknown := r.session.Client.Key(ctx, key)
	tried := triedKey{key: encoded, crash: crash, err: cmp.Or(err, unknown)}
	if detail.Process != nil && detail.Process.Settings != nil {
		tried.settings = *detail.Process.Settings
	}
	// The census names no suspended key, so this code means that the key backs off: its clients have met the crash first.
	if api.CodeOf(err) == api.CodeKeySuspended && tried.settings.Release == release {
		tried.crash = &api.FailedStart{Release: release, Reason: "stead keys logs says why"}
	}
	return tried
}

func (t *triedKeys) count() int { return t.started + t.failed + len(t.crashes) }

func (t *triedKeys) add(one triedKey) {
	isBetterExample := one.err == nil || t.shown == nil
	for _, failure := range one.settings.Failed {
		if failure.Release == t.release && isBetterExample {
			t.shown = []releasecall.Failure{{Key: one.key, FailedStart: failure}}
		}
	}
	switch {
	case one.crash != nil:
		t.crashes = append(t.crashes, releasecall.Failure{Key: one.key, FailedStart: *one.crash})
	case one.err != nil:
	case one.settings.Release == t.release:
		t.started++
	default:
		t.failed++
	}
}

// judge returns the result of the command. before has the release's keys from before they were tried.
func (r *rollout) judge(t triedKeys, before releasecall.Count) error {
	stderr, advice := r.session.Out.Stderr(), "deploy a correction, or: stead programs rollback "+r.name
	switch {
	case len(t.crashes) > 0:
		writeFailure(stderr, r.name, "has crashed", t.crashes[0])
		return exit.WithAdvice(fmt.Errorf("release %d has crashed just after its start for %s; keys still get it", t.release, output.Plural(len(t.crashes), "key")), advice)
	case t.failed == 0 && t.started > 0:
		r.session.Out.Say("release %d has started for %s", t.release, output.Plural(max(t.started, before.Keys), "key"))
		return nil
	case t.failed+before.Failed+before.Due+before.Keys == 0:
		r.session.Out.Say("no key is due for release %d, so it was not tried", t.release)
		return nil
	case t.failed == 0 && t.shown == nil:
		return exit.WithAdvice(fmt.Errorf("release %d is deployed, but no key could try it", t.release), "see: stead programs")
	case t.shown == nil && before.Failed == 0: // a node notes each start for which it blames the release
		return exit.WithAdvice(
			fmt.Errorf("release %d is deployed, but the nodes have postponed it for %s", t.release, output.Plural(t.failed, "key")),
			"a disk may lack room for what its start writes; see: stead doctor, and stead keys logs KEY",
		)
	}
	for _, failure := range t.shown {
		writeFailure(stderr, r.name, "has not started", failure)
	}
	return exit.WithAdvice(fmt.Errorf("release %d has not started for %s", t.release, output.Plural(max(t.failed, 1), "key")), advice)
}
