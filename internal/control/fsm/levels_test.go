package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestLevelsOfCommands(t *testing.T) {
	settings := testSettings()
	settings.State = api.StateManaged
	h := &history{t: t, state: New()}
	if problem := h.apply(Bootstrap{Cluster: testCluster, Settings: settings, Level: 2}).Problem; problem == nil || problem.Code != api.CodeUnsupported {
		t.Errorf("got %v", problem)
	}
	least := 1
	f := func(want int, command Command) {
		t.Helper()
		if got := LevelOf(By("test"), command); got != want {
			t.Errorf("%T needs level %d, want %d", command, got, want)
		}
	}
	f(1, Bootstrap{Settings: testSettings()})
	f(3, Bootstrap{Settings: settings})
	f(1, Register{node("n1", 1)})
	f(3, onDisk("n1", 1, 'a', 1))
	f(1, Settings{})
	f(3, Settings{MinInSync: &least})
	large, off := int64(8<<20), int64(0)
	f(8, Settings{Direct: &large})
	f(8, Settings{Direct: &off})
	f(3, ProposeSlots{})
	f(4, Settings{Keys: []string{"query:a", "cookie:sid"}})
	f(4, Settings{Keys: []string{"host:{key...}"}})
	f(4, Settings{Keys: []string{"json:/id"}, MinInSync: &least})
	f(4, Settings{NoKey: api.NoKeySticky})
	f(5, Settings{Keys: []string{"path:/t/{key}/{rest...}", "cookie:sid"}})
	f(1, Settings{Keys: []string{"header:cookie", "path:/host:json:{key}"}, NoKey: api.NoKeyAny})
	settings.NoKey = api.NoKeySticky
	f(4, Bootstrap{Settings: settings})
	settings.Direct = large
	f(8, Bootstrap{Settings: settings})
	f(2, Restore{})
	f(2, ApplyPlan{})
	f(1, Status{[]Transition{{Left: true}}})
	f(7, Status{[]Transition{{Left: true}, {Ended: true}}})
	f(6, ApplyPlan{Edits: Edits{Replicas: 3}})
}

func TestLevelsOfOrigins(t *testing.T) {
	if level := LevelOf(By("test"), Drain{}); level != 1 {
		t.Errorf("a plain drain needs level %d", level)
	}
	if level := LevelOf(Origin{Key: "k"}, Drain{}); level != 2 {
		t.Errorf("a keyed drain needs level %d", level)
	}
	if level := LevelOf(Origin{BaseChange: 1}, Drain{}); level != 2 {
		t.Errorf("a drain with a base needs level %d", level)
	}
	h := newHistory(t)
	h.must(Register{node("n1", 1)})
	if change, _ := h.state.Change(h.state.NewestChange()); change.Updated != 0 {
		t.Error("a change at level 1 has an update index, which older members do not set")
	}
	h.must(Level{Level: 2})
	h.must(Drain{Node: "n1", On: true})
	if change, _ := h.state.Change(h.state.NewestChange()); change.Updated != h.state.Index {
		t.Errorf("a change at level 2 has update index %d, the log is at %d", change.Updated, h.state.Index)
	}
	entry, err := Encode(At(time.UnixMilli(h.clock), By("test")), Level{Level: LevelSupported + 1})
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
	h.must(Level{Level: H2CLevel - 1})
	h.refuse(api.CodeUnsupported, Register{h2c})
	if got := LevelOf(Origin{}, Register{h2c}); got != H2CLevel {
		t.Errorf("it needs level %d", got)
	}
	if got := LevelOf(Origin{}, ApplyPlan{Edits: Edits{Add: []api.Registration{h2c}}}); got != H2CLevel {
		t.Errorf("as an edit it needs level %d", got)
	}
	h.must(Level{Level: H2CLevel})
	h.must(Register{h2c})
	if got := h.state.Node("n1").Registration.Address; got != h2c.Address {
		t.Errorf("its address is %s", got)
	}
	other := node("n2", 1)
	other.Address = api.HostPort(h2c.Address)
	h.refuse(api.CodeAddressInUse, Register{other})
}
