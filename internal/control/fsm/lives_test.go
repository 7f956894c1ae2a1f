package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func TestLives(t *testing.T) {
	h := managed(t, 2)
	change := func(ended, begun api.Life) {
		h.must(tenants.ChangeLife{Key: "acme", Ended: ended, Begun: begun})
	}
	want := func(hosts int, isSuspended bool) {
		t.Helper()
		if has := h.state.tenants.Limits.Of("acme"); len(h.state.Tenants().Domains().HostsOf("acme")) != hosts || has.Suspended != 0 != isSuspended || has.Limits.Bytes > 0 != (hosts > 0) {
			t.Fatalf("the key has %+v", has)
		}
	}
	h.must(tenants.AddDomain{Host: "a.test", Key: "acme"})
	h.must(tenants.AddDomain{Host: "b.test", Key: "acme"})
	h.must(tenants.ChangeLimits{Key: "acme", Bytes: new(int64(1 << 20))})
	h.must(tenants.SuspendKey{Key: "acme", Reason: "unpaid", Message: new("Carl has not paid")})
	for range 2 { // each request may be repeated
		change("1", "")
		want(0, true)
	}
	change("", api.LifeCreated)
	want(0, false)
	h.must(tenants.AddDomain{Host: "b.test", Key: "other"})
	change("2", "")
	for range 2 {
		change("", "1")
		want(1, true)
	}

	change(api.LifeUnknown, "") // the first attempt's response was lost
	change("", "1")
	want(0, true)
	h.must(tenants.ChangeLife{Key: "acme", Ended: api.LifeUnknown, IsErased: true})
	if ended := h.state.tenants.EndedLives; len(ended) != 1 || ended[0].Hosts != nil {
		t.Errorf("after an erasure: %+v", ended)
	}
	if left := h.state.tenants.Limits.Of("acme"); left.Suspended == 0 || left.Reason+left.Message != "" {
		t.Errorf("the suspension after an erasure: %+v", left)
	}
	change("", api.LifeCreated)
	want(0, false)
}

func TestEndedLivesAreBounded(t *testing.T) {
	h := managed(t, 2)
	for i := range tenants.EndedMax {
		h.state.tenants.EndedLives = append(h.state.tenants.EndedLives, tenants.EndedLife{Key: fmt.Sprint(i), Life: "1"})
	}
	h.must(tenants.AddDomain{Host: "a.test", Key: "acme"})
	h.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
	if ended := h.state.tenants.EndedLives; len(ended) != tenants.EndedMax-1 || ended[0].Key != "2" || h.state.Tenants().EndedLife("acme", "1").Hosts == nil {
		t.Errorf("%d lives are left, from %+v on", len(ended), ended[0])
	}
}

// A rollback notes its end, however that comes. Its undo reinstates the release only when it has succeeded.
func TestUndoOfRollback(t *testing.T) {
	h := managed(t, 1)
	r := onDisk("n1", 1, 'a', 1).Registration.WithKind(api.KindPerKey)
	r.Meta[api.MetaDeploy] = "true"
	h.must(ringstate.Register{Registration: r})
	h.must(archives.EnableArchive{Settings: testArchive(firstArchive)})
	release := func(number int) api.Release { return h.state.Tenants().Programs().Programs[0].Release(number) }
	for _, number := range []int{1, 2} {
		h.must(tenants.StageRelease{Program: "p", Share: 100, Command: []string{"app"}})
		h.must(tenants.ChangeRelease{Program: "p", Release: number, Change: release(number).Change, Do: api.ActivateRelease})
	}
	run := func(id api.JobID, isUndo bool, status api.JobStatus) {
		h.must(tenants.CreateJob{Restore: &api.JobRestore{Undo: isUndo, Rollback: &api.Rollback{Program: "p", Release: 2}}})
		h.must(tenants.JobProgress{ID: id, Stopped: true, Status: status})
	}
	run(1, false, api.JobPaused)
	h.must(tenants.ChangeJob{ID: 1, Do: tenants.CancelJob})
	if run(2, true, api.JobFailed); release(2).Status != api.ReleaseWithdrawn || release(2).Ended.IsZero() || release(2).Former != 1 {
		t.Errorf("after an undo that has failed: %+v", release(2))
	}
	if run(3, true, api.JobDone); !release(2).IsForAll() || release(2).Jobs != nil {
		t.Errorf("after the undo: %+v", release(2))
	}
}
