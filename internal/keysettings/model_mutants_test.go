package keysettings_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/tests/tier"
)

// A mutant is a way to break the rules. Mutants exist only in the model, as wrappers around the functions under test.
type mutant string

// 7ad4e89d had all but the last three.
const (
	sound                  mutant = ""
	fallsTwoReleasesBack   mutant = "a key that began on the bad release falls back twice"
	forgetsNamedRelease    mutant = "a rollback with data misses a key that has skipped the release"
	hidesPin               mutant = "the plan leaves out a pinned key that has not run the release"
	hidesVariables         mutant = "the plan leaves out variables"
	unpinsWithoutForce     mutant = "removing a pin leads to older code without --force"
	undoIgnoresPin         mutant = "an undo overrides a pin"
	undoIgnoresLife        mutant = "an undo goes by the name of a key"
	undoPlansLastJob       mutant = "the plan of an undo counts only the last job"
	undoTrustsEmptyArchive mutant = "an undo succeeds with an archive that lacks the rollback"
	copyKeepsSecret        mutant = "a copy has the secret of its source"
	copyReplacesSecret     mutant = "a copy replaces the secret of its target"
	jobIgnoresPlan         mutant = "a job restores a key that has changed since the plan"
	restoresVariables      mutant = "a rollback restores the key's own variables"
	countsNoWrites         mutant = "the plan counts no writes"
	prunesNeeded           mutant = "prune removes a release that a key needs"
)

// mutantStepsMax is how many steps the longest trace of a mutant has.
const mutantStepsMax = 6

func TestMutants(t *testing.T) {
	tier.Long(t)
	for m, rule := range map[mutant]string{
		fallsTwoReleasesBack: olderCode, forgetsNamedRelease: unnamed, hidesPin: unnamed, hidesVariables: hiddenValue, unpinsWithoutForce: olderCode,
		undoIgnoresPin: changedSetup, undoIgnoresLife: otherData, undoPlansLastJob: unplanned, undoTrustsEmptyArchive: unnamed,
		copyKeepsSecret: otherSecret, copyReplacesSecret: otherSecret, jobIgnoresPlan: unplanned, restoresVariables: changedSetup,
		countsNoWrites: uncounted, prunesNeeded: prunedNeeded,
	} {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			found := searchUpTo(m, mutantStepsMax)
			if t.Log(found); found.broken != rule {
				t.Errorf("the search must find: %s", rule)
			}
		})
	}
}

func (w *world) program() api.Program {
	program := w.cluster.program
	if w.mutant == forgetsNamedRelease {
		program.Releases = slices.Clone(program.Releases)
		for i := range program.Releases {
			program.Releases[i].Former = 0
		}
	}
	return program
}

func (w *world) choices() []api.Release {
	if w.key.owner == 0 {
		return nil
	}
	choices := w.key.Choices(api.ProgramList{Programs: []api.Program{w.program()}}, keyHash)
	if w.mutant == fallsTwoReleasesBack && len(w.key.Steps) == 1 && len(choices) > 0 && choices[0].Number < w.key.Release() {
		if older := w.cluster.program.Before(choices[0].Number); older.CanRun() {
			return slices.Insert(choices, 1, older)
		}
	}
	return choices
}

func (w *world) apply(s *keysettings.Settings, change api.KeySettingsChange) error {
	change.Force = change.Force || w.mutant == unpinsWithoutForce && change.Release != nil && *change.Release == 0
	return s.Apply(change, w.cluster.list, keyHash)
}

func (w *world) needs() []int {
	if w.mutant == prunesNeeded {
		return nil
	}
	return w.key.Needs(w.cluster.list)
}

func (w *world) decide(order keysettings.Order, isPlan bool) keysettings.Decision {
	s, past := w.key.Settings, w.past
	switch {
	case w.mutant == undoIgnoresPin && order.Undo && order.WithData:
		s.Pin = 0
	case w.mutant == undoIgnoresLife && order.Undo && order.WithData:
		past = func(request string) (keysettings.Change, bool) {
			change, found := w.past(request)
			change.Life = s.LifeID()
			return change, found
		}
		s.Steps = []keysettings.Step{{Release: 1}}
	case w.mutant == undoPlansLastJob && isPlan && len(order.Undone) > 0:
		order.Undone = order.Undone[len(order.Undone)-1:]
	case w.mutant == jobIgnoresPlan:
		order.Planned = time.Time{}
	}
	d := s.Decide(w.program(), keyHash, order, past)
	switch {
	case w.mutant == hidesPin && d.Stays == api.StaysPinned && d.From != order.Release:
		return keysettings.Decision{}
	case w.mutant == hidesVariables:
		d.Variables = nil
	case w.mutant == countsNoWrites:
		d.Writes = 0
	}
	return d
}

func (w *world) with(d keysettings.Decision, then keysettings.Settings) (keysettings.Settings, error) {
	if w.mutant == undoIgnoresLife {
		then.Life = d.Kept.Life
	}
	s, err := d.With(then)
	if w.mutant == restoresVariables {
		s.Env = then.Env
	}
	return s, err
}

func (w *world) copied(source, target keysettings.Settings) keysettings.Settings {
	s := source.CopiedTo(target, timeOf(w.now()))
	if w.mutant == copyKeepsSecret || w.mutant == copyReplacesSecret && target.Secret != "" {
		s.Secret = source.Secret
	}
	return s
}
