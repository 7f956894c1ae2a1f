package releases

import (
	"cmp"
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Check returns an error for a change that no key could get. It comes before Initial and Set, so that no program is stopped needlessly.
func (h *Host) Check(ctx context.Context, change api.KeySettingsChange) error {
	if problem := change.Validate(); problem != nil {
		return problem
	}
	if !h.IsAllowed {
		return errNotAllowed
	}
	if change.Program != nil {
		if err := new(keysettings.Settings).Apply(change, h.node.Restrictions.Programs(), 0); err != nil {
			return err
		}
	}
	return h.allowSettings(ctx)
}

// allowSettings returns nil once all nodes obey settings, and no other node can join.
func (h *Host) allowSettings(ctx context.Context) error {
	if h.node.Restrictions.Programs().Revision > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	if err := h.node.Cluster.ReportRelease(ctx, api.ReleaseReport{}); err != nil {
		return err
	}
	h.awaitList(ctx, unknownWait, func(list api.ProgramList) bool { return list.Revision > 0 }) // so that a new key gets the id of its life
	return nil
}

// Initial returns the value of a new key, which the caller commits with its directory. Without a program, the key gets the default one.
func (h *Host) Initial(key []byte, change api.KeySettingsChange) ([]byte, error) {
	list := h.node.Restrictions.Programs()
	change.Program = cmp.Or(change.Program, new(list.Default()))
	s := keysettings.Settings{Life: api.NewLife(time.Now())}
	err := s.Apply(change, list, 0)
	return s.Encode(key), err
}

// Default is Initial for a key that is given no settings.
func (h *Host) Default(key []byte) []byte {
	s := keysettings.Settings{Program: h.node.Restrictions.Programs().Default(), Life: api.NewLife(time.Now())}
	return s.Encode(key)
}

// Set changes the settings of a key whose program does not run.
func (h *Host) Set(held context.Context, slot api.Slot, key []byte, change api.KeySettingsChange) error {
	return h.edit(held, slot, key, func(s *keysettings.Settings) error {
		return s.Apply(change, h.node.Restrictions.Programs(), h.node.View().Hash(key))
	})
}

// Forgive lets a key try the releases again that have not started. Its program does not run.
func (h *Host) Forgive(held context.Context, slot api.Slot, key []byte) error {
	h.mu.Lock()
	delete(h.postponed, string(key))
	h.mu.Unlock()
	if s, err := h.load(slot, key); len(s.Failed) == 0 {
		return err
	}
	return h.Set(held, slot, key, api.KeySettingsChange{})
}

// edit reads the settings with the key locked, so it sees the outcome of every earlier record.
func (h *Host) edit(held context.Context, slot api.Slot, key []byte, change func(*keysettings.Settings) error) error {
	return h.node.UpdateParts(held, key, h.Store.Stamped(slot, key, func(yield func([]byte, error) bool) {
		s, err := h.load(slot, key)
		if err = cmp.Or(h.checkExists(slot, key), err); err == nil {
			err = change(&s)
		}
		yield(keystate.ValueRecord(key, s.Encode(key)), err)
	}))
}

func (h *Host) checkExists(slot api.Slot, key []byte) error {
	if version, err := h.Store.DirectoryVersion(slot, key); version == 0 {
		return cmp.Or[error](err, api.NewProblem(api.CodeKeyUnknown, "").WithNext("list the keys: stead keys"))
	}
	return nil
}
