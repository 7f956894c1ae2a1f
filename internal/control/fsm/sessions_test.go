package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func clusterForSessions(t *testing.T, level int) *script {
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings(), Level: level})
	waits, resets := node("n1", 1), node("n2", 2)
	waits.OnDown, resets.OnDown, resets.Weight = api.OnDownWait, api.OnDownReset, 7
	h.must(ringstate.Register{Registration: waits})
	h.must(ringstate.Register{Registration: resets})
	h.spread("n2")
	return h
}

func TestRingOfSessionsHasWeights(t *testing.T) {
	h := clusterForSessions(t, api.SessionsLevel)
	f := func(command Command, wantWeight uint16, wantResets bool) {
		t.Helper()
		before, _ := ring.NewView(h.state.Settings, h.state.Ring().Table())
		h.must(command)
		view, _ := ring.NewView(h.state.Settings, h.state.Ring().Table())
		stored, errStored := ring.DecodeView(view.Encode())
		followed, errFollowed := before.Apply(ring.Between(before.Table, view.Table).Message(&view.Settings))
		if errStored != nil || errFollowed != nil || view.Table.Version == before.Table.Version {
			t.Fatalf("ring %s: %v, %v", view.Table.Version, errStored, errFollowed)
		}
		for _, each := range []*ring.View{view, stored, followed} {
			if n2 := each.Table.Nodes[1]; n2.Weight != wantWeight || n2.Resets != wantResets || each.Table.Nodes[0].Resets {
				t.Errorf("after %+v, the nodes are %+v", command, each.Table.Nodes)
			}
		}
	}
	f(ringstate.Settings{Sessions: "cookie"}, 7, true)
	f(ringstate.Patch{Node: "n2", Patch: api.NodePatch{Weight: new(3)}}, 3, true)
	f(ringstate.Settings{Sessions: api.SessionsOff, Force: true}, 0, false)
}

func TestChangesThatWouldEndSessions(t *testing.T) {
	clusterForSessions(t, api.SessionsLevel-1).refuse(api.CodeUnsupported, ringstate.Settings{Sessions: "cookie"})

	h := clusterForSessions(t, api.SessionsLevel)
	h.refuse(api.CodeInvalid, ringstate.Settings{Sessions: "header:"})
	h.must(ringstate.Settings{Sessions: "cookie"})
	h.refuse(api.CodeInvalid, ringstate.Settings{Cache: new(true)})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Sessions: "header:X-Id"})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Sessions: api.SessionsOff})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Keys: []string{}})
	h.must(ringstate.Settings{Keys: []string{}, Force: true})
	h.refuse(api.CodeInvalid, ringstate.Settings{Sessions: api.SessionsOff, Force: true}) // it needs key rules again

	h.refuse(api.CodeLastCopy, ringstate.Remove{Node: "n1"}) // although it has no slots
	h.must(ringstate.Drain{Node: "n1", On: true})
	h.must(ringstate.Remove{Node: "n1"})
}
