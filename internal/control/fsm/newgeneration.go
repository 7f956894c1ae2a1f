package fsm

import (
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

// GenerationStart says why and how a new generation starts.
type GenerationStart struct {
	Kind   string // of the change in the history: restore or recover
	Actor  string
	Time   time.Time
	Detail string // where the state comes from
	// Level is the FSM level to raise the state to; a lower one has no effect.
	Level int
	// Members replaces the control-plane members; nil keeps them.
	Members []Member
}

// Fresh reports whether nothing happened in the cluster since its bootstrap.
func (s *State) Fresh() bool { return s.History().NewestChange() <= 1 && s.Nodes.Count() == 0 }

// WithNewGeneration returns this state with the nodes, slots and settings of another one, in a new generation. What
// belongs to the control plane itself, such as members, level and stored results, is kept.
//
// The other state may be older than what the nodes have. Therefore all sessions end, epochs start above those of all
// earlier generations, and a slot is not served until the stores that may know better have sent a Report. The longer of
// the two histories is kept, so that change IDs never run backwards. Of earlier generations, only the ledger has the rings.
func (s *State) WithNewGeneration(from *State, start GenerationStart) *State {
	t := newTxn(s, s.Index+1, At(start.Time, By(start.Actor)))
	start.apply(t, from)
	t.ring.WriteLedger()
	return t.newState()
}

func (g GenerationStart) apply(t *txn, from *State) {
	was, next := t.before, &t.state
	if g.Members != nil {
		next.Members, next.RequestedMembers = g.Members, nil
	}
	next.Level = max(next.Level, g.Level)
	next.Cluster, next.Settings = from.Cluster, from.Settings
	t.beginGenerationAfter(from)

	t.ring.Restore(from.Ring(), was.Tenants().KeepsOwnKeys(from.Tenants()))
	t.changes.Restore(was.source(), from.source(), was.Slots.HasShapeOf(&from.Slots), g.Kind != "recover")
	t.archives.Restore(&from.Archives, was.Cluster, next.Members)
	t.tenants.Restore(from.Tenants(), g.Members != nil)

	change := t.changes.Add(g.Kind, "", api.ChangePending)
	change.Lossy = true
	change.Detail = fmt.Sprintf("%s; %d slots wait for reports", g.Detail, next.Slots.Recovering())
	change.First, change.Last = next.Version(), next.Version()
}

// beginGenerationAfter moves the clock, the generation and the ring version beyond those of another state, and beyond its own.
func (t *txn) beginGenerationAfter(other *State) {
	next := &t.state
	next.Clock = max(next.Clock, other.Clock)
	t.header.Time = next.Clock
	next.Generation = max(next.Generation, other.Generation) + 1
	next.Number = max(next.Number, other.Number) + 1
}
