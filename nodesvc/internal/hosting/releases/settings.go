package releases

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Settings is a Host as keyops.Settings, for copies, deletions, restores and rollbacks.
type Settings struct{ Host *Host }

// Of implements keyops.Settings.
func (s Settings) Of(slot api.Slot, key []byte) (keysettings.Settings, error) {
	return s.Host.load(slot, key)
}

// Each implements keyops.Settings.
func (s Settings) Each(slot api.Slot, do func([]byte, keysettings.Settings)) error {
	return s.Host.each(slot, do)
}

// NewLife implements keyops.Settings.
func (Settings) NewLife() api.Life { return api.NewLife(time.Now()) }

// ValueOfImage implements keyops.Settings.
func (Settings) ValueOfImage(image io.Reader) ([]byte, error) { return keystate.ValueOfImage(image) }

// ViewKeyWith implements keyops.Settings.
func (s Settings) ViewKeyWith(slot api.Slot, key, value []byte) (nodesvc.View, error) {
	return s.Host.Store.ViewKeyWith(slot, key, value)
}

// InstallEdited implements keyops.Settings.
func (s Settings) InstallEdited(slot api.Slot, key []byte, image io.Reader, edit func([]byte) ([]byte, error)) iter.Seq2[[]byte, error] {
	return s.Host.Store.InstallEdited(slot, key, image, edit)
}

// AwaitRollback implements keyops.Settings.
func (s Settings) AwaitRollback(ctx context.Context, rollback api.Rollback) error {
	h := s.Host
	if !h.IsAllowed {
		return api.NewProblem(api.CodeUnsupported, "the node takes no releases")
	}
	if err := h.awaitRevision(ctx, rollback.Revision); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	program, _ := h.node.Restrictions.Programs().Program(rollback.Program)
	for r := range h.runs {
		isStarting := r.IsUpgrading() && r.settings.Program == rollback.Program && r.Release.Number == rollback.Release && r.settings.Pin == 0
		if isStarting && program.Release(rollback.Release).Status.IsRolledBack() {
			return api.NewProblem(api.CodeOverloaded, "a key is still starting the release")
		}
	}
	return nil
}

func (h *Host) load(slot api.Slot, key []byte) (keysettings.Settings, error) {
	value, err := h.Store.Value(slot, key)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return keysettings.Settings{}, err
	}
	return keysettings.Decode(key, value)
}

// each calls do for the keys of a slot that have settings. do must not keep the key.
func (h *Host) each(slot api.Slot, do func(key []byte, s keysettings.Settings)) error {
	return h.Store.EachValue(slot, func(key, value []byte) error {
		s, err := keysettings.Decode(key, value)
		if err == nil {
			do(key, s)
		}
		return err
	})
}

// Wakeful returns the keys of a slot whose programs should start without requests: they are always awake, or the alarms of their upgrades
// are not stored yet.
func (h *Host) Wakeful(slot api.Slot) (keys [][]byte, err error) {
	err = h.each(slot, func(key []byte, s keysettings.Settings) {
		if s.AlwaysAwake || len(s.Alarms) > 0 {
			keys = append(keys, bytes.Clone(key))
		}
	})
	return keys, err
}

// Describe returns what operators see of a key's settings, or nil if it has none.
func (h *Host) Describe(slot api.Slot, key []byte) (*api.KeySettings, error) {
	s, err := h.load(slot, key)
	if !s.Exist() {
		return nil, err
	}
	shown := &api.KeySettings{
		Program: s.Program, Release: s.Release(), Next: s.Next(h.node.Restrictions.Programs(), h.node.View().Hash(key)), Pinned: s.Pin,
		Env: api.VariableNames(s.Env), AlwaysAwake: s.AlwaysAwake, Failed: s.Failed, Life: s.Life,
	}
	if len(s.Left) > 0 {
		shown.Left = slices.Min(slices.Collect(maps.Keys(s.Left)))
		shown.LeftWithData = s.Left[shown.Left].Request != ""
	}
	return shown, nil
}

// Reveal returns the change that gives a key in another cluster these settings. That cluster numbers its releases itself, so it has no pin.
func (h *Host) Reveal(ctx context.Context, key []byte) (change api.KeySettingsChange, err error) {
	err = h.node.Read(ctx, key, func() error {
		slot := h.node.View().Slot(key)
		s, err := h.load(slot, key)
		change = api.KeySettingsChange{Env: s.Env, Program: &s.Program, AlwaysAwake: &s.AlwaysAwake, Secret: s.Secret}
		return cmp.Or(err, h.checkExists(slot, key))
	})
	return change, err
}
