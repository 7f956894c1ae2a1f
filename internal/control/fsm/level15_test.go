package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// recordLevel15 records, for TestReplay, a cluster with silent nodes, images, tokens, sign-ups and the owners of names. 6d4476ac wrote the log.
func recordLevel15(t testing.TB) *script {
	h := &script{t: t, state: New(), recording: true}
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 13})
	for number := 1; number <= 3; number++ {
		h.must(imageRunner(number))
	}
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	h.must(Level{Level: 14})
	h.recordSilence()
	h.must(Level{Level: 15})
	h.recordImages()
	h.recordTokens()
	for i := range 5 {
		h.recordSignUp(fmt.Sprint("tenant", i))
	}
	saved := h.state
	h.recordLives("reused")
	golden := goldenCommands()
	for _, number := range []byte{57, 60, 61, 62, 65, 66} { // those of levels 14 and 15; refusals must stay, too
		h.apply(golden[number])
	}
	h.restore(saved) // the cluster keeps its hosts, limits and tokens
	h.recordDoubts()
	return h
}

// imageRunner returns the registration of a node that runs images.
func imageRunner(number int) ringstate.Register {
	r := onDisk(fmt.Sprint("n", number), number, 'a', 1).Registration.WithKind(api.KindPerKey)
	r.Meta[api.MetaDeploy] = "true"
	r.Meta[api.MetaImages] = "arm64"
	return ringstate.Register{Registration: r}
}

// recordSilence has a failover pass over a node that was silent. The failed node misses a join, so its return causes a plan.
func (h *script) recordSilence() {
	h.pause("n2")
	h.status("n1", api.NodeDown)
	h.must(ringstate.MarkSteady{Nodes: []api.NodeID{"n2"}})
	h.must(imageRunner(4))
	h.want(h.rows("n1 n2", "n2 n4", "n3 n1"))
	h.status("n1", api.NodeUp)
	h.want(h.rows("n1 n2", "n2 n4", "n3 n1", "n4 n3"))
}

// recordImages deploys an image, overrides its settings, resets them, and returns to a release of files.
func (h *script) recordImages() {
	image := imageRelease(api.ImageSettings{Entrypoint: []string{"init"}, Command: []string{"serve"}, User: "app", Port: 80, Volumes: []string{"/srv"}})
	for i, asked := range []api.NewRelease{
		image,
		{Overrides: api.ImageSettings{Port: 8080, Volumes: []string{"/srv", "/uploads"}}},
		{Reset: true, Force: true},
		{Pieces: []string{testDigest}, Command: []string{"app"}, Force: true},
	} {
		asked.Program, asked.Share = "p", 100
		h.must(tenants.StageRelease{NewRelease: asked})
		program, _ := h.state.Tenants().Programs().Program("p")
		h.must(tenants.ChangeRelease{Program: "p", Release: i + 1, Change: program.Release(i + 1).Change, Do: api.ActivateRelease})
	}
	h.refuse(api.CodeInvalid, tenants.StageRelease{NewRelease: image}) // keys would no longer see their data
	h.refuse(api.CodeServiceMismatch, nodeFor("amd64", 2))
}

// recordTokens creates two tokens, revokes one, and has the other add and remove hosts.
func (h *script) recordTokens() {
	limited := tokenNamed("sign-up")
	limited.Prefix, limited.Variables, limited.Programs = "tenant", []string{"TITLE"}, []string{"p"}
	limited.Expires = h.state.Time().Add(time.Hour).UTC()
	h.must(limited)
	h.must(tokenNamed("former"))
	h.must(revocationOf("former"))
	h.must(tenants.AddDomain{Host: "api.test", API: true})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "api.test", Key: "tenant", ByToken: true})
	h.must(tenants.AddDomain{Host: "tenant.test", Key: "tenant", ByToken: true})
	h.apply(tenants.RemoveDomains{Host: "tenant.test", TokenPrefix: new("other")})
	h.must(tenants.RemoveDomains{Host: "tenant.test", TokenPrefix: new("tenant")})
}

// recordSignUp has the creation of a key fail, and then succeed. The key is deleted, and its name gets a second owner.
func (h *script) recordSignUp(key string) {
	create := func(life api.Life, isCreated bool) {
		h.must(tenants.BeginKeyCreation{
			Key: key, Life: life, Limits: api.Limits{Rate: "5/s"}, Hosts: []string{key + ".test"}, ByToken: true,
			IdempotencyKey: key + "-" + string(life), Request: "ab",
		})
		h.must(tenants.EndKeyCreation{Key: key, Life: life, IsCreated: isCreated})
	}
	create("1", false)
	create("2", true)
	h.must(tenants.ChangeLife{Key: key, Ended: "2"})
	create("3", true)
	h.must(tenants.SuspendKey{Key: key, Reason: "unpaid"})
	h.must(tenants.ConfirmOwners{Found: []tenants.KeyLife{{Key: key, Life: "3"}}, Asked: h.state.Index})
}

// recordDoubts restores a snapshot that is later than the state, so its names are in doubt. One still has its owner, one has the former
// owner, one has a new one, one is deleted, and an operator resumes the fifth.
func (h *script) recordDoubts() {
	later := &script{t: h.t, state: h.state}
	later.must(imageRunner(1))
	later.must(tenants.ChangeLimits{LimitChange: api.Limits{Rate: "9/s"}.Set("tenant0")})
	h.restore(later.state)
	h.refuse(api.CodeConflict, tenants.AddDomain{Host: "second.test", Key: "tenant0"})
	found := []tenants.KeyLife{{Key: "tenant0", Life: "3"}, {Key: "tenant1", Life: "2"}, {Key: "tenant2", Life: "4"}, {Key: "tenant3"}}
	for range 2 { // a name that has lost its hosts needs a second confirmation
		h.must(tenants.ConfirmOwners{Found: found, Asked: h.state.Index})
	}
	h.must(tenants.ResumeKeys{Key: "tenant4"})
}
