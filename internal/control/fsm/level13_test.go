package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// recordLevel13 records, for TestReplay, a cluster with lives, redirects, rollbacks, damaged logs and former replicas. 88799e3f wrote the log.
func recordLevel13(t testing.TB) *script {
	h := &script{t: t, state: New(), recording: true}
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 12})
	h.registerDeployers(1)
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	h.must(archives.EnableArchive{Settings: testArchive(firstArchive)})
	h.must(Level{Level: 13})
	for i := range 3 {
		h.recordLives(fmt.Sprint("tenant", i))
	}
	h.recordRollout("canary", 1)
	h.recordPipeline("notes", 2)
	saved := h.state
	h.recordDamage()
	golden := goldenCommands()
	for number := byte(25); number <= 56; number++ { // those from level 10 on; refusals must stay, too
		h.apply(golden[number])
	}
	last := h.state
	h.restore(saved)
	h.registerDeployers(2)
	for _, node := range h.state.Nodes.List() {
		h.must(h.state.Ring().ReportOfConfigs(node.Registration.ID, node.Session, last.Version(), last.Ring().SlotsSince(0, true)))
	}
	return h
}

// registerDeployers registers a start of three nodes that take releases, and their marks.
func (h *script) registerDeployers(boot uint64) {
	for i, id := range []string{"n1", "n2", "n3"} {
		r := onDisk(id, i+1, 'a', boot).Registration.WithKind(api.KindPerKey)
		r.Meta[api.MetaDeploy] = "true"
		r.Mark = 50 * (boot - 1)
		session := h.must(ringstate.Register{Registration: r}).Node.Session
		h.must(ringstate.Marks{Marks: []ringstate.NodeMark{{Node: r.ID, Session: session, Mark: 50 * boot}}})
	}
}

// recordLives gives a key hosts, a limit and a suspension. The key is then deleted, created again, restored and erased.
func (h *script) recordLives(key string) {
	host := key + ".test"
	placed := tenants.PlacedOrder{CA: "https://ca.test", Account: 1, URL: "https://ca.test/order", Salt: "ab"}
	h.must(tenants.AddDomain{Host: host, Key: key})
	h.must(tenants.RecordOrder{Host: host, Revised: h.state.Tenants().Domains().Find(host).Revised, Order: tenants.DomainOrder{Placed: placed}})
	h.must(tenants.AddDomain{Host: "www." + host, Redirect: host})
	h.must(tenants.ChangeLimits{Key: key, Bytes: new(int64(1 << 20))})
	h.must(tenants.SuspendKey{Key: key, Reason: "unpaid", Message: new("back soon")})
	h.must(tenants.ChangeLife{Key: key, Ended: "1"})
	h.must(tenants.ChangeLife{Key: key, Begun: api.LifeCreated})
	h.must(tenants.AddDomain{Host: "second-" + host, Key: key})
	h.must(tenants.ChangeLife{Key: key, Ended: "2", Begun: "1"})
	h.must(tenants.ChangeLife{Key: key, Ended: "1", IsErased: true})
}

// recordPipeline deploys two releases for new keys. It rolls back one key, then all keys, and undoes that. job is the next job's id.
func (h *script) recordPipeline(name string, job api.JobID) {
	change := func(do api.ReleaseAction, number int) {
		program, _ := h.state.Tenants().Programs().Program(name)
		h.must(tenants.ChangeRelease{Program: name, Release: number, Change: program.Release(number).Change, Do: do})
	}
	for _, number := range []int{1, 2} {
		h.must(tenants.StageRelease{Program: name, Share: 100, Command: []string{"app", "{{release}}"}, Message: "a fix", Own: &[]string{"cache"}})
		change(api.ActivateRelease, number)
	}
	change(api.SetDefault, 2)
	for _, work := range []api.JobRestore{
		{Rollback: &api.Rollback{Program: name, Release: 2, Key: "acme"}},
		{Rollback: &api.Rollback{Program: name, Release: 2}, Planned: h.state.Time()},
		{Rollback: &api.Rollback{Program: name, Release: 2}, Undo: true},
	} {
		h.must(tenants.CreateJob{Restore: &work})
		h.must(tenants.JobProgress{ID: job, Stopped: true, Status: api.JobDone})
		job++
	}
	change(api.UnsetDefault, 2)
}

// recordDamage has the last replica in sync of a slot, and a follower of another, report damage. A third slot moves.
func (h *script) recordDamage() {
	h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: 1, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: true})
	h.proposeLog("n1", 0, "dispute", damagedAt(5))
	h.expectUndecided(0, api.StoreCompared, "n1", "n2")
	h.proposeLog("n1", 0, "compare", damagedAt(5))
	h.proposeLog("n2", 0, "compare", logAt(5))
	h.proposeLog("n3", 1, "dispute", damagedAt(5))

	h.must(ringstate.Drain{Node: "n1", On: true})
	h.want(h.rows("n2 n3"))
	h.propose("n1", 3, "expand", "n1 n2 n3")
	h.propose("n2", 3, "transfer", "n2 n3")
	h.expect(3, "3 [n2 n3] want [n2 n3]")
}
