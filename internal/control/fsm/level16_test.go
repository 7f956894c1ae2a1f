package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// recordLevel16 records, for TestReplay, a cluster that was founded at level 16: with causes of moves, network cuts, a margin on disks,
// images that run like in Docker, and requests for a life. f6cd4ee1 wrote the log.
func recordLevel16(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(16, 1))
	settings := testSettings()
	settings.State, settings.Replicas, settings.DiskMargin = api.StateManaged, 2, true
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 16})
	for number := 1; number <= 3; number++ {
		h.must(onDisk(fmt.Sprint("n", number), number, 'a', 1))
	}
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	saved := h.state
	h.recordCuts()
	last := h.state
	h.restore(saved)
	for number := 1; number <= 3; number++ {
		h.reportConfigs(fmt.Sprint("n", number), number, 1, last)
	}
	h.recordRandomMoves(random)
	for _, node := range h.state.Nodes.List() {
		h.must(ringstate.Remove{Node: node.Registration.ID, Force: true})
	}
	h.recordLikeDocker()
	h.recordAttempts()
	h.must(history.RecordKeyChange{Cause: "key too large", Keys: "acme", Result: "it will soon be too large for a disk"})
	h.must(ringstate.Settings{DiskMargin: new(false)})
	return h
}

// recordCuts has a node lose its primaries in a cut, and get one back. Then a proxy is cut off.
func (h *script) recordCuts() {
	h.cutOff("n1")
	h.must(ringstate.MarkCutOff{Reconnected: []api.NodeID{"n1"}})
	h.accept("n1", 0, "transfer", "n1 n2")
	h.must(ringstate.RecordProxyCuts{CutOff: map[api.ProxyID]string{"p1": "it cannot connect to 3 of 3 nodes"}})
	h.must(ringstate.RecordProxyCuts{Reconnected: []api.ProxyID{"p1"}})
}

// recordLikeDocker deploys an image with a health check: with the cluster's default, with the opposite, and with the inherited choice.
func (h *script) recordLikeDocker() {
	runner := imageRunner(9)
	runner.Registration.Meta[api.MetaLikeDocker] = "true"
	h.must(runner)
	for i, likeDocker := range []*bool{nil, new(false), nil} {
		asked := servingImage()
		asked.LikeDocker = likeDocker
		asked.Image.HealthCheck, asked.Image.HealthCheckTimeout = []string{"check"}, api.Duration(5*time.Second)
		h.must(tenants.StageRelease{NewRelease: asked})
		program, _ := h.state.Tenants().Programs().Program("p")
		h.must(tenants.ChangeRelease{Program: "p", Release: i + 1, Change: program.Release(i + 1).Change, Do: api.ActivateRelease})
	}
}

// recordAttempts has a deletion find two lives of a key, and a request for a life get refused twice.
func (h *script) recordAttempts() {
	origin := Origin{Actor: "ann", Key: "k1", Request: "delete", Life: "1"}
	deletion := history.RecordKeyChange{Cause: "keys delete", Keys: "acme"}
	first := h.applyFrom(origin, deletion)
	origin.Life = "2"
	h.applyFrom(origin.Again(first.Change), deletion)
	for range 2 {
		h.applyFrom(Origin{Actor: "ann", Key: "k2", Request: "resume", Life: "2"}, tenants.ResumeKeys{Key: "acme"})
	}
}

// recordLedger records, for TestReplay, a cluster of state none that gets a ledger from its ring versions. f6cd4ee1 wrote the log.
func recordLedger(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(16, 2))
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings(), Level: 15})
	for range 40 {
		h.apply(randomCommand(random, h.state))
	}
	h.must(Level{Level: 16})
	for _, node := range h.state.Nodes.List() {
		h.must(ringstate.Remove{Node: node.Registration.ID, Force: true})
	}
	h.recordNodes()
	h.recordReports()
	for range 80 {
		h.apply(randomCommand(random, h.state))
	}
	return h
}
