package releases

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/archiving"
)

// Rollbacks is a Host as archiving.Rollbacks.
type Rollbacks struct{ *Host }

// hasRun reports whether a release has written the key's data, and the key has not gone on to a newer one.
func (s settings) hasRun(list api.ProgramList, rollback api.Rollback) bool {
	program, _ := list.Program(rollback.Program)
	return s.Program == rollback.Program && s.least(program) <= rollback.Release &&
		slices.ContainsFunc(s.Steps, func(s step) bool { return s.Release == rollback.Release })
}

// upgradeFor returns the step that a rollback with data undoes. It has no request if the key stays as it is.
func (s settings) upgradeFor(list api.ProgramList, rollback api.Rollback) (upgrade step) {
	if s.hasRun(list, rollback) && s.Pin == 0 {
		upgrade, _ = s.upgradeTo(rollback.Release)
	}
	return upgrade
}

// Await implements archiving.Rollbacks.
func (h Rollbacks) Await(ctx context.Context, rollback api.Rollback) error {
	if err := h.awaitRevision(ctx, rollback.Revision); err != nil || rollback.Revision == 0 {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for r := range h.runs {
		if r.IsUpgrading() && r.settings.Program == rollback.Program && r.Release.Number == rollback.Release && r.settings.Pin == 0 {
			return api.NewProblem(api.CodeOverloaded, "a key is still starting the release")
		}
	}
	return nil
}

// Upgrades implements archiving.Rollbacks.
func (h Rollbacks) Upgrades(slot api.Slot, rollback api.Rollback) (upgrades []archiving.Upgrade, left api.RestoreCounts, err error) {
	list := h.node.Programs()
	err = h.each(slot, func(key []byte, s settings) {
		switch upgrade := s.upgradeFor(list, rollback); {
		case upgrade.Request != "":
			upgrades = append(upgrades, archiving.Upgrade{Key: bytes.Clone(key), Request: upgrade.Request, Time: upgrade.Time})
		case s.hasRun(list, rollback) && s.Pin > 0:
			left.Pinned++
		case s.hasRun(list, rollback):
			left.Later++
		case s.Program == rollback.Program:
			left.Unchanged++
		}
	})
	return upgrades, left, err
}

// Request implements archiving.Rollbacks.
func (h Rollbacks) Request(slot api.Slot, key []byte, rollback api.Rollback) (string, error) {
	list := h.node.Programs()
	if program, _ := list.Program(rollback.Program); !program.Release(rollback.Release).Status.IsRolledBack() {
		return "", api.NewProblem(api.CodePrecondition, "the rollback was undone")
	}
	s, err := h.load(slot, key)
	return s.upgradeFor(list, rollback).Request, err
}

// Install implements archiving.Rollbacks.
func (h Rollbacks) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return h.Store.InstallEdited(slot, key, image, func(value []byte) ([]byte, error) {
		present, err := h.load(slot, key)
		if !present.exist() {
			return value, err
		}
		past, err := decode(key, value)
		return past.keeping(present).encode(key), err
	})
}

// keeping returns earlier settings with what operators have set since, except a pin that does not fit the earlier data.
func (s settings) keeping(present settings) settings {
	s.Secret, s.Env, s.AlwaysAwake, s.Pin = cmp.Or(present.Secret, s.Secret), present.Env, present.AlwaysAwake, 0
	if present.Program == s.Program && present.Pin >= s.release() {
		s.Pin = present.Pin
	}
	return s
}
