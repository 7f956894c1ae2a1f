package tenants

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// ChangeRelease changes which keys get a release.
type ChangeRelease struct {
	api.ReleaseChange
}

func (c ChangeRelease) apply(t *Txn) *api.Problem {
	p := &t.state.parts.Programs
	program, r, problem := p.find(c.Program, c.Release)
	if problem = cmp.Or(c.Validate(), problem, checkNoRollback(t, c.Program)); problem != nil {
		return problem
	} else if c.Do == api.SetDefault && r.CanRun() || c.Do == api.UnsetDefault {
		p.setDefault(t, c.Program, c.Do == api.SetDefault)
		return nil
	}
	switch {
	case c.Change != r.Change:
		problem = api.NewProblem(api.CodePrecondition, "another deploy has replaced release %d", r.Number)
	case c.Do == api.ActivateRelease && r.Status == api.ReleaseStaged:
		r.Status = api.ReleaseActive
		if canary := program.Last(func(r api.Release) bool { return r.Status == api.ReleaseActive && !r.IsForAll() }); canary.Number > 0 {
			canary.Status = api.ReleaseStopped
			p.put(t, c.Program, canary)
		}
	case c.Do == api.PromoteRelease && r.CanRun() && !r.Status.IsRolledBack():
		if problem = checkLatest(program, r); c.Share < 100 {
			problem = cmp.Or(problem, checkHasFormer(program, r))
		}
		r.Status, r.Share, r.Attempt, r.Failures = api.ReleaseActive, c.Share, r.Attempt+1, nil
	case c.Do == api.RevertRelease:
		problem = rollBack(t, program, &r, api.ReleaseReverted)
	case c.Do == api.ReinstateRelease && r.Status.IsRolledBack() && len(r.Jobs) == 0:
		problem = checkLatest(program, r)
		reinstate(&r)
	case c.Do == api.RemoveRelease:
		r.Status = ""
	default:
		problem = wrongStatus(r)
	}
	if problem != nil {
		return problem
	}
	p.put(t, c.Program, r)
	if change := recordRelease(t, string(c.Do), c.Program, r.Number); r.Status == api.ReleaseActive {
		change.Detail = fmt.Sprintf("for %d %% of the keys", r.Share)
	}
	return nil
}

func (p *Programs) find(name string, number int) (api.Program, api.Release, *api.Problem) {
	program, problem := p.Program(name)
	release := program.Release(number)
	if problem == nil && release.Number == 0 {
		problem = api.NewProblem(api.CodeInvalid, "%s has no release %d", name, number).WithNext("list them: stead programs")
	}
	return program, release, problem
}

func wrongStatus(r api.Release) *api.Problem {
	return api.NewProblem(api.CodePrecondition, "release %d is %s", r.Number, r.Status).WithNext("see: stead programs")
}

// checkLatest refuses a release in whose place keys get a newer one.
func checkLatest(program api.Program, r api.Release) *api.Problem {
	if last := program.Last(func(r api.Release) bool { return r.Status == api.ReleaseActive }); last.Number > r.Number {
		return api.NewProblem(api.CodePrecondition, "release %d has followed release %d", last.Number, r.Number).WithNext("roll that one back first")
	}
	return nil
}

func checkHasFormer(program api.Program, r api.Release) *api.Problem {
	if program.Before(r.Number).Number == 0 {
		return api.NewProblem(api.CodePrecondition, "%s has no release before %d that all keys could get", program.Name, r.Number)
	}
	return nil
}

// checkNoRollback refuses a change of a program whose keys a job is restoring.
func checkNoRollback(t *Txn, program string) *api.Problem {
	for _, job := range t.state.Jobs() {
		if job.Restore != nil && job.Restore.Rollback != nil && job.Restore.Rollback.Program == program && (job.Active || !job.Status.HasEnded()) {
			return api.NewProblem(api.CodePrecondition, "job %d restores the keys of %s, and has not ended", job.ID, program).
				WithNext("stead jobs wait %[1]d, or stead jobs cancel %[1]d", job.ID)
		}
	}
	return nil
}

// ReportRelease is a node's report. It stops a rollout at api.ReleaseFailuresMax.
type ReportRelease struct {
	api.ReleaseReport
}

func (c ReportRelease) apply(t *Txn) *api.Problem {
	p, failure := &t.state.parts.Programs, c.Failure
	if failure == nil {
		return p.begin(t)
	}
	program, r, _ := p.find(failure.Program, failure.Release)
	if r.Status != api.ReleaseActive || r.Attempt != failure.Attempt || slices.Contains(r.Failures, failure.Tag) || checkHasFormer(program, r) != nil {
		return nil
	}
	if r.Failures = append(slices.Clip(r.Failures), failure.Tag); len(r.Failures) >= api.ReleaseFailuresMax {
		r.Status = api.ReleaseStopped
		recordRelease(t, "stop", program.Name, r.Number).Detail = fmt.Sprintf("it has not started for %d keys", len(r.Failures))
	}
	p.put(t, program.Name, r)
	return nil
}
