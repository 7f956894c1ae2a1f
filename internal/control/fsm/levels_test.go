package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestManagedClusterNeedsItsLevel(t *testing.T) {
	settings := testSettings()
	settings.State = api.StateManaged
	h := &script{t: t, state: New()}
	if problem := h.apply(Bootstrap{Cluster: testCluster, Settings: settings, Level: 2}).Problem; problem == nil || problem.Code != api.CodeUnsupported {
		t.Errorf("got %v", problem)
	}
}

func TestLevelsOfOrigins(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	if change, _ := h.state.History().Change(h.state.History().NewestChange()); change.Updated != 0 {
		t.Error("a change at level 1 has an update index, which older members do not set")
	}
	h.must(Level{Level: 2})
	h.must(ringstate.Drain{Node: "n1", On: true})
	if change, _ := h.state.History().Change(h.state.History().NewestChange()); change.Updated != h.state.Index {
		t.Errorf("a change at level 2 has update index %d, the log is at %d", change.Updated, h.state.Index)
	}
	entry, err := Encode(At(time.UnixMilli(h.clock), By("test")), Level{Level: api.LevelSupported + 1})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := Apply(h.state, h.state.Index+1, entry); err == nil {
		t.Error("applied a level that is not supported")
	}
}

// TestNoteOfLevel: raising the level does not change the ring, so the note says what changed.
func TestNoteOfLevel(t *testing.T) {
	h := newHistory(t)
	if note := h.must(Level{Level: 2}).Note; note != "the cluster stands at level 2 now, and was at 1" {
		t.Error(note)
	}
	if note := h.must(Level{Level: 2}).Note; note != "the cluster stands at level 2, as before" {
		t.Error(note)
	}
}

// TestH2CNeedsItsLevel: addresses with the scheme h2c are refused while there may be members that do not support them. The
// scheme does not make an address different from the same host:port without it.
func TestH2CNeedsItsLevel(t *testing.T) {
	h2c := node("n1", 1)
	h2c.Address = api.SchemeH2C + h2c.Address
	h := newHistory(t)
	h.must(Level{Level: clusterinfo.H2CLevel - 1})
	h.refuse(api.CodeUnsupported, ringstate.Register{Registration: h2c})
	h.must(Level{Level: clusterinfo.H2CLevel})
	h.must(ringstate.Register{Registration: h2c})
	if got := h.state.Nodes.Get("n1").Registration.Address; got != h2c.Address {
		t.Errorf("its address is %s", got)
	}
	other := node("n2", 1)
	other.Address = api.HostPort(h2c.Address)
	h.refuse(api.CodeAddressInUse, ringstate.Register{Registration: other})
}
