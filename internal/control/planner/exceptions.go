package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// layout is a plan in two passes. The first distributes the slots by their number. The second makes exceptions to that: for slots that
// were balanced, moved by hand, or pinned.
type layout struct {
	state      *fsm.State
	even, want []ring.NodeIndex        // the results of the passes
	usable     map[ring.NodeIndex]bool // nodes that may keep their places in exceptions
	kept       map[api.NodeID]bool     // for pinned keys
}

// newLayout continues a first pass.
func newLayout(state *fsm.State, even []ring.NodeIndex, changes []api.ChangeID) *layout {
	l := &layout{state: state, even: even, usable: pinnedNodes(state, changes), kept: state.Placement.KeptNodes()}
	for _, node := range candidates(state, false) {
		l.usable[node.Index] = true
	}
	for index := range setAside(state) {
		delete(l.usable, index)
	}
	l.spareKeptNodes()
	l.want = slices.Clone(l.even)
	return l
}

// evenTable returns the ring that a first pass starts from: the exceptions are at home.
func evenTable(state *fsm.State) *ring.Table {
	table := current(state)
	for slot, home := range state.Ring().Homes() {
		copy(table.ReplicasOf(slot), home)
	}
	return table
}

func (l *layout) row(rows []ring.NodeIndex, slot ring.Slot) []ring.NodeIndex {
	replicas := l.state.Settings.Replicas
	return rows[int(slot)*replicas : (int(slot)+1)*replicas]
}

func (l *layout) isKept(index ring.NodeIndex) bool {
	node := l.state.Nodes.At(index)
	return node != nil && l.kept[node.Registration.ID]
}

func (l *layout) zoneOf(index ring.NodeIndex) string {
	if node := l.state.Nodes.At(index); node != nil {
		return node.Registration.Zone
	}
	return ""
}

// keepExceptions leaves those exceptions where they are that stay, as long as their nodes can hold them. The others go home.
func (l *layout) keepExceptions(stays func(ring.Slot) bool) {
	if !l.state.Placement.HasHomes() {
		return
	}
	table := current(l.state)
	for slot := range l.state.Ring().Homes() {
		row, home := table.ReplicasOf(slot), l.row(l.even, slot)
		isHomeGone := !l.isSound(slot, home, ring.NoNode) // no first pass has followed the loss of its node
		if l.state.Slots.At(slot).Recovering() || isHomeGone || stays(slot) && l.isSound(slot, row, ring.NoNode) && !l.isKept(row[0]) {
			copy(l.row(l.want, slot), row)
		}
	}
}

// isSound reports whether a slot may have a row: it is as safe as that of the first pass. pinned is a node that may be in it anyway.
func (l *layout) isSound(slot ring.Slot, row []ring.NodeIndex, pinned ring.NodeIndex) bool {
	even := l.row(l.even, slot)
	for place, index := range row {
		if index == ring.NoNode && even[place] != ring.NoNode || index != ring.NoNode && index != pinned && !l.usable[index] {
			return false
		}
	}
	return balance.Zones(row, l.zoneOf) >= balance.Zones(even, l.zoneOf)
}

// homes returns the homes of the exceptions for a command: nil if there neither are nor were any.
func (l *layout) homes() *ringstate.Homes {
	homes := ringstate.Homes{}
	for number := range l.state.Slots.Count() {
		if slot := ring.Slot(number); !slices.Equal(l.row(l.want, slot), l.row(l.even, slot)) {
			homes = homes.Add(slot, l.row(l.even, slot))
		}
	}
	if len(homes) == 0 && !l.state.Placement.HasHomes() {
		return nil
	}
	return &homes
}

// endsExceptions reports whether an operator has asked for equal numbers of slots. Pins stay.
func endsExceptions(state *fsm.State, isAsked bool, changes []api.ChangeID) bool {
	isRequest := func(id api.ChangeID) bool {
		change, problem := state.History().Change(id)
		return problem == nil && change.Kind == "rebalance" && change.Actor != "system"
	}
	return state.Settings.Balance != api.BalanceLoad && (isAsked || slices.ContainsFunc(changes, isRequest))
}
