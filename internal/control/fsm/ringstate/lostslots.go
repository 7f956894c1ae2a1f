package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// IsLost reports whether all nodes that had a slot's state have registered with other stores. No node that returns can serve it.
func (v View) IsLost(number ring.Slot) bool {
	isr := v.Slots.At(number).ISR
	return len(isr) > 0 && v.Slots.At(number).Undecided() == "" && !slices.ContainsFunc(isr, v.Nodes.registered)
}

// RecreateLost forces each lost slot to one of its nodes that is up, where it begins empty. A restore does that before it fills
// the slots.
type RecreateLost struct{}

func (RecreateLost) apply(t *Txn) *api.Problem {
	if !t.info.HandsOver() {
		return api.NewProblem(api.CodeConflict, "no slot is lost: with state none, the slots of a replaced store begin empty")
	}
	recreated := 0
	for number, slot := range t.state.Slots.all() {
		at := slices.IndexFunc(slot.ISR, func(r Replica) bool { return t.state.Nodes.At(r.Node).Status != api.NodeDown })
		if at < 0 || !t.state.IsLost(number) {
			continue
		}
		node := t.state.Nodes.At(slot.ISR[at].Node)
		empty := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: node.replica(), ISR: node.soleISR()}
		t.slots.set(number, slot.with(empty, SlotKind(ownership.Force), ""))
		recreated++
	}
	if recreated == 0 {
		t.changes.Note = "no slot of a node that is up is lost"
		return nil
	}
	change := t.changes.Add("force", "", api.ChangeDone)
	change.Words, change.Lossy = "force lost slots", true
	change.Detail = fmt.Sprintf("%d slots begin empty: their stores were replaced", recreated)
	return nil
}
