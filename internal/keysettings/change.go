package keysettings

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Apply makes an operator's change. It also forgets failed starts: the change may remove their cause. hash is that of the key.
func (s *Settings) Apply(change api.KeySettingsChange, list api.ProgramList, hash uint64) error {
	if name := change.Program; name != nil && *name != s.Program {
		if program, _ := list.Program(*name); *name != "" && !slices.ContainsFunc(program.Releases, api.Release.CanRun) {
			return api.NewProblem(api.CodeInvalid, "no program %q is deployed", api.Truncate(*name)).WithNext("list them: stead programs")
		} else if s.Release() > 0 && !change.Force {
			return s.needsForce()
		}
		s.Program, s.Pin, s.Left, s.Steps = *name, 0, nil, nil
	}
	program, _ := list.Program(s.Program)
	if err := cmp.Or(s.pin(change, program), s.rollBack(change.Rollback, program, hash)); err != nil {
		return err
	}
	if secret := change.Secret; secret != "" && s.Secret != "" && secret != s.Secret && !change.Force {
		return api.NewProblem(api.CodePrecondition, "the key has another secret, which may have encrypted its data").WithNext("to replace it, add --force")
	}
	variables, problem := change.Apply(s.Env)
	if problem != nil {
		return problem
	}
	s.Env, s.Secret, s.AlwaysAwake, s.Failed = variables, cmp.Or(change.Secret, s.Secret), *cmp.Or(change.AlwaysAwake, &s.AlwaysAwake), nil
	return nil
}

// pin sets or removes the pin. Either may lead to older code.
func (s *Settings) pin(change api.KeySettingsChange, program api.Program) error {
	if change.Release == nil {
		return nil
	} else if *change.Release != 0 && !program.Release(*change.Release).CanRun() {
		return api.NewProblem(api.CodeInvalid, "the key's program has no release %d", *change.Release).WithNext("see: stead programs")
	}
	wasPinned := s.Pin > 0
	s.Pin, s.Left = *change.Release, nil
	if (wasPinned || s.Pin > 0) && s.least(program) < s.Release() && !change.Force {
		return s.needsForce()
	}
	if change.Force && len(s.Steps) > 0 {
		s.Steps = slices.Clone(s.Steps)
		s.Steps[len(s.Steps)-1].Created = time.Time{}
	}
	return nil
}

// rollBack carries out a rollback without data for this key, or its undo.
func (s *Settings) rollBack(asked *api.KeyRollback, program api.Program, hash uint64) error {
	if asked == nil {
		return nil
	}
	d := s.Decide(program, hash, Order{Release: asked.Release, Undo: asked.Undo, IsForKey: true}, nil)
	if d.To == 0 {
		return api.NewProblem(api.CodePrecondition, "the key stays as it is: %s", cmp.Or(d.Stays, api.StaysChanged).Text())
	}
	*s = d.Kept
	return nil
}

func (s Settings) needsForce() error {
	return api.NewProblem(api.CodePrecondition, "release %d of %s has written the key's data", s.Release(), s.Program).
		WithNext("if the other code can use that data, add --force")
}
