package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// newSite returns a cluster with another hash key and more slots than the other tests have, and with the nodes m1 and m2.
func newSite(t *testing.T) *script {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State, settings.SlotBits, settings.HashKey = api.StateManaged, 9, strings.Repeat("77", 16)
	h.must(Bootstrap{Cluster: api.ClusterID(strings.Repeat("88", 16)), Settings: settings, Level: api.LevelSupported})
	for i, id := range []string{"m1", "m2"} {
		r := onDisk(id, i+1, 'b', 1)
		r.Registration.Meta = map[string]string{api.MetaDeploy: "true"}
		h.must(r)
	}
	h.want(h.rows("m1", "m2"))
	return h
}

func rebuildFrom(t *testing.T, lost *State) Rebuild {
	packed, err := NewRestore(lost, false)
	if err != nil {
		t.Fatal(err)
	}
	return Rebuild{packed.Snapshot}
}

func TestRebuild(t *testing.T) {
	lost, h := threeNodes(t, 2), newSite(t)
	lost.must(history.RecordData{Cause: "import"})
	own := h.state.Cluster
	h.must(rebuildFrom(t, lost.state))
	if s := h.state; s.Cluster != own || !s.Settings.Equal(lost.state.Settings) || s.Generation != 2 || len(s.Nodes.List()) != 0 || s.Ring().InRecovery() {
		t.Errorf("cluster %s, generation %d, %d nodes, %+v", s.Cluster, s.Generation, len(s.Nodes.List()), s.Settings)
	}
	var causes []string
	for _, change := range h.state.History().List() {
		causes = append(causes, change.Cause())
	}
	if got := fmt.Sprint(causes); got != "[bootstrap register n1 register n2 register n3 import bootstrap register m1 register m2 rebuild]" {
		t.Errorf("the history is %s", got)
	}
	if _, err := DecodeState(bytes.NewReader(encode(t, h.state))); err != nil {
		t.Errorf("a member cannot start from the state: %v", err)
	}
	h.must(onDisk("m1", 1, 'b', 2))
	h.must(onDisk("m2", 2, 'b', 2))
	h.want(h.rows("m1 m2"))
	h.expect(255, "4294967298 [m1 m2] want [m1 m2]")
	h.refuse(api.CodeConflict, rebuildFrom(t, lost.state)) // the nodes would not notice that their slots are gone
}

func TestRebuildRefuses(t *testing.T) {
	h := newSite(t)
	h.refuse(api.CodeSnapshotDamaged, Rebuild{[]byte("no snapshot")})
	h.refuse(api.CodeServiceMismatch, rebuildFrom(t, twoNodes(t).state))
}

// TestRecreateLost: only slots whose stores have all been replaced begin empty. Those with a store on a node that is down wait.
func TestRecreateLost(t *testing.T) {
	h := threeNodes(t, 2)
	if result := h.must(ringstate.RecreateLost{}); result.Change != 0 {
		t.Errorf("without lost slots: %+v", result)
	}
	last := h.loseAndRestore(h.state)
	for port, id := range []string{"n1", "n2"} {
		replacement := onDisk(id, port+1, 'b', 1)
		replacement.Registration.Replace = true
		session := h.must(replacement).Node.Session
		h.must(h.state.Ring().ReportOfConfigs(api.NodeID(id), session, api.Version{}, nil))
	}
	h.reportConfigs("n3", 3, 2, last)
	h.status("n3", api.NodeDown)
	waiting := h.describeSlot(1)
	h.must(ringstate.RecreateLost{})
	if change := h.newest(); !change.Lossy || !strings.HasPrefix(change.Detail, "86 slots") {
		t.Errorf("%+v", change)
	}
	if first, second := h.state.Ring().SlotHealth(0, 0), h.state.Ring().SlotHealth(1, 0); first != api.SlotMoving || second != api.SlotStranded {
		t.Errorf("slot 0 is %s, slot 1 is %s", first, second)
	}
	h.expect(1, waiting)
}

func TestRecordData(t *testing.T) {
	h := threeNodes(t, 2)
	version := h.state.Version()
	begun := h.must(history.RecordData{Cause: "import --replace"}).Change
	if shown := h.newest().ForOperators(); shown.Cause != "import --replace" || shown.Actor != "test" || shown.Finished != nil || h.state.Version() != version {
		t.Errorf("%+v", shown)
	}
	end := history.RecordData{Change: begun, Result: "imported 2 databases"}
	if result := h.applyFrom(By("eve"), end); result.Problem == nil {
		t.Error("another actor has ended the change")
	}
	h.must(end)
	if shown := h.newest().ForOperators(); shown.Detail != end.Result || shown.Finished == nil {
		t.Errorf("%+v", shown)
	}
	h.refuse(api.CodeConflict, end)
	h.refuse(api.CodeConflict, history.RecordData{Change: 2, Result: "of a registration"})
	h.refuse(api.CodeInvalid, history.RecordData{})
	h.refuse(api.CodeInvalid, history.RecordData{Cause: strings.Repeat("x", api.DataChangeTextMax+1)})
}
