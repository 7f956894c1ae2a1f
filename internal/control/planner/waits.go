package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// Waits returns the nodes that are down and for which slots of a change wait, by id.
func Waits(state *fsm.State, id api.ChangeID, times ReplaceTimes, now time.Time) []api.MoveWait {
	change, problem := state.History().Change(id)
	if problem == nil && AwaitsReports(state, change) {
		return reportWaits(state)
	}
	if problem != nil || !state.HandsOver() || change.Status != api.ChangeRunning || change.Progress.Done == change.Progress.Total {
		return nil
	}
	if state.Slots.Recovering() > 0 {
		return reportWaits(state)
	}
	available := countSchedulable(state)
	waits := make(map[ring.NodeIndex]*nodeWait)
	for number := range state.Slots.Count() {
		if slot := ring.Slot(number); state.Slots.At(slot).WantedBy == id {
			addWaits(waits, state, slot, available, now)
		}
	}
	var list []api.MoveWait
	for index, wait := range waits {
		list = append(list, wait.describe(state.Nodes.At(index), times, now))
	}
	slices.SortFunc(list, func(a, b api.MoveWait) int { return cmp.Compare(a.Node, b.Node) })
	return list
}

// reportWaits returns the nodes for whose reports slots wait after a restore, except those that are about to send them.
func reportWaits(state *fsm.State) (list []api.MoveWait) {
	for _, id := range state.Ring().Awaiting() {
		wait := api.MoveWait{Node: id, Since: state.Time().UTC(), Slots: state.Ring().RecoveringFrom(id)}
		wait.Next = fmt.Sprintf("start it: it has not reported its slots since the restore; if it is lost: stead nodes remove %s --force", id)
		if node := state.Nodes.Get(id); node != nil && node.Status != api.NodeDown {
			continue
		} else if node != nil {
			wait.Since = time.UnixMilli(node.Since).UTC()
		}
		list = append(list, wait)
	}
	return list
}

// BlockedByCuts returns, for each node that is cut off, the first slot of a change that cannot move because it wants that node, or has
// yet to leave it.
func BlockedByCuts(state *fsm.State, id api.ChangeID) (blocked []api.MoveBlocked) {
	isNamed := make(map[ring.NodeIndex]bool)
	block := func(slot ring.Slot, cut, to *ringstate.Node, reason string) {
		if cut != nil && cut.CutOff != "" && !isNamed[cut.Index] {
			isNamed[cut.Index] = true
			blocked = append(blocked, api.MoveBlocked{Slot: api.Slot(slot), To: to.ID(), Reason: fmt.Sprintf(reason, cut.ID())})
		}
	}
	for number := range state.Slots.Count() {
		slot := ring.Slot(number)
		config, wanted := state.Slots.At(slot), state.Slots.Wanted(slot)
		if config.WantedBy != id {
			continue
		}
		for place, index := range wanted {
			isInSync := slices.ContainsFunc(config.ISR, func(replica ringstate.Replica) bool { return replica.Node == index })
			isToServe := place == 0 && config.Primary != index
			if isInSync && !isToServe {
				continue
			}
			node := state.Nodes.At(index)
			block(slot, node, node, "it is cut off; repair its network, or go on without it: stead nodes drain %s")
			block(slot, state.Nodes.At(config.Primary), node, "%s has the slot, and is cut off from the other nodes; repair its network")
		}
	}
	return blocked
}

// nodeWait counts the slots that wait for a node.
type nodeWait struct {
	slots    int
	stranded int  // slots that are not served without the node
	stuck    int  // slots whose place on the node no other node can take
	unblocks bool // slots get another wanted replica instead; see Unblock
	last     bool // a slot has only one copy left
}

// addWaits counts a slot for each node that is down and that the slot needs to get its wanted replicas.
func addWaits(waits map[ring.NodeIndex]*nodeWait, state *fsm.State, slot ring.Slot, available int, now time.Time) {
	wanted, stranded := state.Slots.Wanted(slot), state.Slots.At(slot).Primary != ring.NoNode && state.Ring().CopiesUp(slot) == 0
	needed := slices.Clone(wanted)
	if stranded {
		needed = needed[:0]
		for _, replica := range state.Slots.At(slot).ISR {
			needed = append(needed, replica.Node)
		}
	}
	leaving, draining := leavingCopies(state, holdersUp(state, slot), wanted)
	leaving = leaving || isDrain(state, state.Slots.At(slot).WantedBy)
	for _, index := range needed {
		node := state.Nodes.At(index)
		if node == nil || node.Status != api.NodeDown {
			continue
		}
		if waits[index] == nil {
			waits[index] = &nodeWait{}
		}
		wait := waits[index]
		wait.slots++
		wait.unblocks = wait.unblocks || leaving && (draining || !keepsPlaces(node, now))
		wait.last = wait.last || state.Ring().CopiesUp(slot) == 1
		switch {
		case stranded:
			wait.stranded++
		case available < len(wanted):
			wait.stuck++
		}
	}
}

func (w *nodeWait) describe(node *ringstate.Node, times ReplaceTimes, now time.Time) api.MoveWait {
	id, since := node.Registration.ID, time.UnixMilli(node.Since).UTC()
	wait := api.MoveWait{Node: id, Since: since, Slots: w.slots}
	switch {
	case w.stranded > 0:
		wait.Next = fmt.Sprintf("start it: no node that is up has the state of %d slots; to give that state up: stead slots force", w.stranded)
	case w.stuck > 0:
		wait.Next = fmt.Sprintf("start it, or add a node; to go on with fewer copies: stead nodes remove %s", id)
	case node.Held && !w.unblocks:
		wait.Next = fmt.Sprintf("start it; or, because too many nodes went down at once: stead nodes drain %s", id)
	default:
		at := w.replacedAt(node, times)
		wait.Until = &at
		wait.Next = "wait: other nodes are about to replace it"
		if at.After(now) {
			wait.Next = fmt.Sprintf("start it, or wait: other nodes replace it from %s on", at.Format(time.RFC3339))
		}
	}
	return wait
}

// replacedAt returns when other nodes get the places for which slots wait.
func (w *nodeWait) replacedAt(node *ringstate.Node, times ReplaceTimes) time.Time {
	if w.unblocks {
		return time.UnixMilli(node.Since).Add(times.Moving).UTC()
	}
	after := times.Any
	if times.LastCopy > 0 && w.last {
		after = min(after, times.LastCopy)
	}
	return time.UnixMilli(max(node.Since+after.Milliseconds(), node.Maintenance)).UTC()
}
