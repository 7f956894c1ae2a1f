package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// recordLevel12 records, for TestReplay, a cluster with an archive, hosts, releases, limits and erasures. 7ad4e89d wrote the log.
func recordLevel12(t testing.TB) *script {
	h := &script{t: t, state: New(), recording: true}
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 11})
	for i, id := range []string{"n1", "n2"} {
		r := onDisk(id, i+1, 'a', 1).Registration.WithKind(api.KindPerKey)
		r.Meta[api.MetaDeploy] = "true"
		h.must(ringstate.Register{Registration: r})
	}
	h.want(h.rows("n1 n2", "n2 n1"))
	h.must(archives.EnableArchive{Settings: testArchive(firstArchive)})
	h.erase("early", true)
	h.must(Level{Level: 12})
	saved := h.state
	for i := range 3 {
		h.recordHosts(fmt.Sprint("tenant", i))
		h.recordRollout(fmt.Sprint("program", i), api.JobID(i+1))
	}
	h.must(archives.EnableArchive{Settings: testArchive(secondArchive), Replaces: firstArchive})
	h.must(archives.RecordBackup{})
	golden := goldenCommands()
	for number := byte(25); number <= 55; number++ { // those from level 10 on; refusals must stay, too
		h.apply(golden[number])
	}
	h.restore(saved)
	return h
}

// recordHosts gives a key hosts and a limit, and erases it.
func (h *script) recordHosts(key string) {
	host := key + ".test"
	h.must(tenants.AddDomain{Host: host, Key: key})
	h.must(tenants.RecordOrder{Host: host, Revised: h.state.Tenants().Domains().Find(host).Revised, Certificate: testCertificate})
	h.must(tenants.AddDomain{Host: "*." + host, Key: key, Certificate: testCertificate})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: host, Key: "other"})
	h.must(tenants.RemoveDomains{Host: host})
	h.must(tenants.AddDomain{Host: "kept-" + host, Key: "kept", Certificate: testCertificate})
	h.must(tenants.ChangeLimits{Key: key, Bytes: new(int64(1 << 20))})
	h.erase(key, true)
	for _, node := range []string{"n1", "n2", "n1", "n2"} {
		h.confirm(node)
	}
}

// recordRollout takes a canary through a stop, a promotion, and both kinds of rollback.
func (h *script) recordRollout(name string, job api.JobID) {
	change := func(do api.ReleaseAction, number int) {
		program, _ := h.state.Tenants().Programs().Program(name)
		h.must(tenants.ChangeRelease{Program: name, Release: number, Change: program.Release(number).Change, Do: do, Share: 100})
	}
	h.must(tenants.StageRelease{Program: name, Share: 100, Command: []string{"app"}, Env: []string{"A=b"}})
	change(api.ActivateRelease, 1)
	h.must(tenants.StageRelease{Program: name, Share: 5, Health: new("/up")})
	change(api.ActivateRelease, 2)
	for tag := range api.ReleaseFailuresMax {
		h.must(tenants.ReportRelease{Failure: &api.ReleaseFailure{Program: name, Release: 2, Tag: tag}})
	}
	change(api.PromoteRelease, 2)
	change(api.RevertRelease, 2)
	change(api.ReinstateRelease, 2)
	h.must(tenants.CreateJob{Restore: &api.JobRestore{Rollback: &api.Rollback{Program: name, Release: 2}}})
	h.must(tenants.ChangeJob{ID: job, Do: tenants.CancelJob})
	cancelled, _ := h.state.Tenants().Job(job)
	h.must(tenants.JobProgress{ID: job, Run: cancelled.Run, Stopped: true})
}
