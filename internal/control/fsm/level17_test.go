package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// recordLevel17 records, for TestReplay, a managed cluster that was founded at level 17, whose number of replicas follows its nodes.
// 16ecb586 wrote the log.
func recordLevel17(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(17, 1))
	settings := testSettings()
	settings.State, settings.Replicas, settings.AutoReplicas, settings.AutoMinInSync = api.StateManaged, 1, true, true
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 17})
	for i, rows := range [][]string{{"n1"}, {"n1 n2", "n2 n1"}, {"n1 n2 n3", "n2 n3 n1", "n3 n1 n2"}} {
		h.must(onDisk(fmt.Sprint("n", i+1), i+1, 'a', 1))
		planned := *h.state
		planned.Settings.Replicas = i + 1
		packed := wanttable.Pack((&script{t: t, state: &planned}).rows(rows...))
		want := ringstate.Want{PlanBase: h.state.Ring().PlanBase(), Want: packed, Changes: h.state.History().PendingIDs()}
		if i > 0 {
			want.Replicas = planned.Settings.Replicas
		}
		h.must(want)
	}
	h.propose("n1", 0, "expand", "n1 n2")
	h.must(ringstate.Drain{Node: "n3", On: true})
	h.resize(2, 0, "n1 n2", "n2 n1")
	h.must(ringstate.Settings{AutoReplicas: true, AutoMinInSync: true})
	h.recordRandomMoves(random)
	return h
}

// recordLending records, for TestReplay, a cluster of state none that rises to level 17. It has checked nodes from a source, a pin and
// lent slots, and later becomes a cluster of caches. 16ecb586 wrote the log.
func recordLending(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(17, 2))
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings(), Level: 16})
	h.must(ringstate.Register{Registration: checked("a", 11)})
	h.must(Level{Level: 17})
	h.must(HoldLevel(h.state, true))
	listed := func(id string, port int) ringstate.Register {
		registration := checked(id, port)
		registration.Check, registration.Meta = &api.Check{TCP: true}, map[string]string{api.MetaSource: "servers.txt"}
		return ringstate.Register{Registration: registration}
	}
	h.must(listed("b", 12))
	h.status("b", api.NodeUp)
	h.spread("a", "b")
	h.must(h.evenPlan(ringstate.Edits{Pin: []api.Pin{{Key: "acme", Node: "a"}}}))
	for _, status := range []api.NodeStatus{api.NodeDown, api.NodeUp, api.NodeDown, api.NodeUp} {
		h.status("b", status)
	}
	h.spread("a", "b")
	h.must(listed("c", 12)) // it displaces b
	h.status("c", api.NodeUp)
	h.must(ringstate.Drain{Node: "b", On: true, Gone: true})
	h.spread("a", "c")
	for range 60 {
		h.apply(randomCommand(random, h.state))
	}
	for _, node := range h.state.Nodes.List() {
		h.must(ringstate.Remove{Node: node.Registration.ID, Force: true})
	}
	h.must(ringstate.Settings{Keys: []string{"query:room+space", "url"}, Cache: new(true), Force: true})
	for range 60 {
		h.apply(randomCommand(random, h.state))
	}
	return h
}
