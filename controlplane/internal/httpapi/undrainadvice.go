package httpapi

import (
	"fmt"
	"math"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// adviseUndrained says which slots a node gets after an undrain in mode none, or returns "" if it simply gets its share.
func adviseUndrained(state *fsm.State, id api.NodeID) string {
	node := state.Nodes.Get(id)
	if node == nil || state.HandsOver() || state.Settings.HasSessions() {
		return ""
	}
	lent, rollback := state.Slots.Lent()[id], beforeDrain(state, id)
	former := fmt.Sprintf("stead ring rollback %d returns those that it had, without what was written to them since", rollback)
	switch getsNone := keptSlots(state, state.Slots.Held()) == state.Slots.Count(); {
	case lent > 0 && node.Status == api.NodeDown:
		return fmt.Sprintf("it gets its %d slots back when it is up", lent)
	case lent > 0:
		return fmt.Sprintf("it gets its %d slots back within seconds", lent)
	case getsNone && rollback != 0:
		return "it gets no slots, because the other nodes keep theirs (on_down: wait): " + former + "; stead ring rebalance gives it others"
	case getsNone:
		return "it gets no slots, because the other nodes keep theirs (on_down: wait): stead ring rebalance moves some, without their state"
	case rollback != 0 && !node.ResetsOnDown():
		return "it gets a share of the slots within seconds, but not its former ones: " + former
	}
	return ""
}

// beforeDrain returns the last planned change after which a node had slots, or 0 if the list has none.
func beforeDrain(state *fsm.State, id api.NodeID) api.ChangeID {
	changes, _ := state.History().Changes(0, math.MaxInt)
	for _, change := range changes {
		if change.Gives(id) {
			return change.ID
		}
	}
	return 0
}
