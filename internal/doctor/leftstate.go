package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// leftStatesMax is how many of the newest changes that have left state behind are examined.
const leftStatesMax = 10

// LeftState is the state that a change has left on nodes with on_down wait, in mode none. Slots that are back on those nodes do not count.
type LeftState struct {
	Change api.Change
	Before api.Version        // of the ring before the change
	Slots  map[api.NodeID]int // by the node that has their state
}

// pastAsker is an Asker that knows the ring's past.
type pastAsker interface {
	DiffChange(context.Context, api.ChangeID) (api.RingDiff, error)
	PrimariesAt(context.Context, api.RingPoint) (api.RingPrimaries, error)
}

func askLeftState(ctx context.Context, asker Asker, facts *Facts) {
	past, knows := asker.(pastAsker)
	changes := changesThatLeftState(facts)
	if !knows || facts.LeftStates != nil || len(changes) == 0 {
		return
	}
	now, err := past.PrimariesAt(ctx, "")
	if err != nil {
		return
	}
	for _, change := range changes {
		diff, err := past.DiffChange(ctx, change.ID)
		if slots := stillLeft(facts, diff, now); err == nil && len(slots) > 0 {
			facts.LeftStates = append(facts.LeftStates, LeftState{Change: change, Before: diff.From, Slots: slots})
		}
	}
}

// changesThatLeftState returns the recent changes that may have taken slots from nodes with on_down wait. Only operators can.
func changesThatLeftState(f *Facts) (changes []api.Change) {
	waits := func(node api.Node) bool { return node.OnDown == api.OnDownWait }
	if f.Cluster.Settings.State != api.StateNone || f.Cluster.Settings.HasSessions() || f.Nodes == nil || !slices.ContainsFunc(f.Nodes.Nodes, waits) {
		return nil
	}
	for _, change := range f.Changes {
		hasMoved := change.LeavesState > 0 || change.Progress.Total > 0 // of changes that were planned together, one counts for all
		if hasMoved && !isOfResettingNodes(change) && f.Cluster.Time.Sub(change.Time) < historySpan && len(changes) < leftStatesMax {
			changes = append(changes, change)
		}
	}
	return changes
}

// stillLeft counts the slots of a change that have not returned, by the node that had them.
func stillLeft(f *Facts, diff api.RingDiff, now api.RingPrimaries) map[api.NodeID]int {
	slots := make(map[api.NodeID]int)
	for _, slot := range diff.Slots {
		if len(slot.Before.Replicas) == 0 || int(slot.Slot) >= len(now.Primaries) {
			continue
		}
		from, position := slot.Before.Replicas[0], now.Primaries[slot.Slot]
		if position < 0 || now.Nodes[position].ID != from {
			slots[from]++
		}
	}
	for _, node := range f.Nodes.Nodes {
		if node.OnDown == api.OnDownReset {
			delete(slots, node.ID)
		}
	}
	return slots
}

// remarkLeftState is a part of checkHistory. An operator has asked for these moves, so they are no warning.
func remarkLeftState(f *Facts, r *report) {
	for _, left := range f.LeftStates {
		var places, steps []string
		for _, id := range slices.Sorted(maps.Keys(left.Slots)) {
			place := counted(int64(left.Slots[id]), "slot") + " on " + string(id)
			i := slices.IndexFunc(f.Nodes.Nodes, func(node api.Node) bool { return node.ID == id })
			switch {
			case i < 0:
				steps = append(steps, "register "+string(id)+" again")
			case deletesLeftState(f.Nodes.Nodes[i]):
				place += ", which deletes it"
			case f.Nodes.Nodes[i].Draining:
				steps = append(steps, "stead nodes undrain "+string(id))
			}
			places = append(places, place)
		}
		last := "stead ring rollback " + left.Before.String()
		if strings.HasPrefix(left.Change.Cause, "pin ") { // a rollback refuses to move pinned slots
			last = "stead keys unpin KEY"
		}
		do := strings.Join(append(steps, last), "; then ")
		// In mode none, a command has moved slots off nodes with on_down wait in the last 24 hours, and they have not returned. This is a
		// remark. A rollback leaves behind what was written to these slots since.
		r.add(OK, "to get it back: "+do, "change %d (%s) has left state behind: that of %s", left.Change.ID, left.Change.Cause, joinLimited(places))
	}
}

// deletesLeftState reports whether a node deletes a slot that another node has served.
func deletesLeftState(node api.Node) bool {
	return node.Kind() == api.KindKV || node.Kind() == api.KindGo
}
