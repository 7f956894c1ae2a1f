package releases

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/keystate"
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
		if err := new(settings).apply(change, h.node.Programs()); err != nil {
			return err
		}
	}
	return h.allowSettings(ctx)
}

// allowSettings returns nil once all nodes obey settings, and no other node can join.
func (h *Host) allowSettings(ctx context.Context) error {
	if h.node.Programs().Revision > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	return h.node.ReportRelease(ctx, api.ReleaseReport{})
}

// Initial returns the value of a new key, which the caller commits with its directory. Without a program, the key gets the default one.
func (h *Host) Initial(key []byte, change api.KeySettingsChange) ([]byte, error) {
	list := h.node.Programs()
	change.Program = cmp.Or(change.Program, new(list.Default()))
	var s settings
	err := s.apply(change, list)
	return s.encode(key), err
}

// Default is Initial for a key that is given no settings. It is nil unless there is a default program.
func (h *Host) Default(key []byte) []byte {
	if name := h.node.Programs().Default(); name != "" {
		return settings{Program: name}.encode(key)
	}
	return nil
}

// Set changes the settings of a key whose program does not run.
func (h *Host) Set(held context.Context, slot api.Slot, key []byte, change api.KeySettingsChange) error {
	return h.edit(held, slot, key, func(s *settings) error { return s.apply(change, h.node.Programs()) })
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
func (h *Host) edit(held context.Context, slot api.Slot, key []byte, change func(*settings) error) error {
	return h.node.UpdateParts(held, key, h.Store.Stamped(slot, key, func(yield func([]byte, error) bool) {
		s, err := h.load(slot, key)
		if version, storeErr := h.Store.DirectoryVersion(slot, key); version == 0 {
			err = cmp.Or[error](storeErr, api.NewProblem(api.CodeKeyUnknown, "").WithNext("list the keys: stead keys"))
		}
		if err == nil {
			err = change(&s)
		}
		yield(keystate.ValueRecord(key, s.encode(key)), err)
	}))
}

// apply also forgets failed starts: the change may remove their cause.
func (s *settings) apply(change api.KeySettingsChange, list api.ProgramList) error {
	if name := change.Program; name != nil && *name != s.Program {
		if program, _ := list.Program(*name); *name != "" && !slices.ContainsFunc(program.Releases, api.Release.CanRun) {
			return api.NewProblem(api.CodeInvalid, "no program %q is deployed", api.Truncate(*name)).WithNext("list them: stead programs")
		} else if s.release() > 0 && !change.Force {
			return s.needsForce()
		}
		s.Program, s.Pin, s.Steps = *name, 0, nil
	}
	if pin := change.Release; pin != nil {
		if program, _ := list.Program(s.Program); *pin != 0 && !program.Release(*pin).CanRun() {
			return api.NewProblem(api.CodeInvalid, "the key's program has no release %d", *pin).WithNext("see: stead programs")
		} else if *pin != 0 && *pin < s.release() && !change.Force {
			return s.needsForce()
		}
		if s.Pin = *pin; change.Force && len(s.Steps) > 0 {
			s.Steps[len(s.Steps)-1].Created = time.Time{}
		}
	}
	variables, problem := change.Apply(s.Env)
	if problem != nil {
		return problem
	}
	s.Env, s.AlwaysAwake, s.Failed = variables, *cmp.Or(change.AlwaysAwake, &s.AlwaysAwake), nil
	return nil
}

func (s settings) needsForce() error {
	return api.NewProblem(api.CodePrecondition, "release %d of %s has written the key's data", s.release(), s.Program).
		WithNext("if the other code can use that data, add --force")
}
