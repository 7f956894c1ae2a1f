package fsm

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func TestRollout(t *testing.T) {
	h := managed(t, 2)
	register := func(boot uint64, takes string) ringstate.Register {
		r := onDisk("n1", 1, 'a', boot).Registration.WithKind(api.KindPerKey)
		r.Meta[api.MetaDeploy] = takes
		return ringstate.Register{Registration: r}
	}
	stage := func(share int) Command {
		return tenants.StageRelease{Program: "p", Share: share, Command: []string{"app"}}
	}
	change := func(do api.ReleaseAction, number int) Command {
		return tenants.ChangeRelease{Program: "p", Release: number, Change: h.state.Tenants().Programs().Programs[0].Release(number).Change, Do: do, Share: 100}
	}
	fail := func(number int, tags ...int) {
		for _, tag := range tags {
			h.must(tenants.ReportRelease{Failure: &api.ReleaseFailure{Program: "p", Release: number, Tag: tag}})
		}
	}
	expect := func(want ...api.ReleaseStatus) {
		t.Helper()
		if got := h.state.Tenants().Programs().Programs[0].Releases; !slices.EqualFunc(got, want, func(r api.Release, s api.ReleaseStatus) bool { return r.Status == s }) {
			t.Fatalf("got %+v, want %v", got, want)
		}
	}
	h.must(register(1, ""))
	h.refuse(api.CodeUnsupported, stage(100))
	h.must(register(2, "true"))
	saved := h.state
	h.refuse(api.CodeInvalid, stage(5))
	h.must(stage(100))
	h.refuse(api.CodeServiceMismatch, register(3, ""))
	replaced := change(api.ActivateRelease, 1)
	h.must(stage(100))
	h.refuse(api.CodePrecondition, replaced)
	h.must(change(api.ActivateRelease, 1))
	h.refuse(api.CodePrecondition, change(api.RevertRelease, 1))
	for _, number := range []int{2, 3} {
		h.must(stage(5))
		h.must(change(api.ActivateRelease, number))
	}
	h.refuse(api.CodeInvalid, tenants.StageRelease{Program: "p", Share: 100}) // it would give all keys the canary's command
	fail(1, 1, 2, 3)
	fail(3, 1, 2, 2)
	expect("active", "stopped", "active")
	fail(3, 3)
	expect("active", "stopped", "stopped")
	h.must(change(api.PromoteRelease, 3))
	fail(3, 4, 5, 6) // of the former attempt
	h.restoreState(saved)
	expect("active", "stopped", "active")

	h.must(archives.EnableArchive{Settings: testArchive(firstArchive)})
	h.must(tenants.CreateJob{Restore: &api.JobRestore{Rollback: &api.Rollback{Program: "p", Release: 3}}})
	expect("active", "stopped", "withdrawn")
	h.refuse(api.CodePrecondition, stage(100))
}
