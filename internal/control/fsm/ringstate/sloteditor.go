package ringstate

import (
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// slotEditor changes the slots and their wanted replicas during one command, and remembers their previous rows in the ring.
type slotEditor struct {
	before, state View
	progress      progress

	old       map[ring.Slot][]ring.NodeIndex
	oldEpochs map[ring.Slot]ring.Epoch

	// These report what is a copy already; the rest is shared with the state before.
	ownSlots      []bool // chunks of the slot table; nil: none
	ownWantChunks [wanttable.ChunkCount]bool
	ownNames      bool // of the want table
}

// set sets the configuration of a slot, and counts the progress of the change that moves it.
func (e *slotEditor) set(slot ring.Slot, config Slot) {
	if e.state.info.HandsOver() {
		row := e.state.Slots.want.Row(slot)
		was := e.state.Slots.At(slot)
		config = e.trackHistory(was, config)
		e.progress.count(config.WantedBy, tally{done: countIf(config.isAsWanted(row)) - countIf(was.isAsWanted(row))})
		config.Updated, e.state.Slots.slotsIndex = e.state.info.Index, e.state.info.Index
	} else {
		e.state.Slots.tableIndex = e.state.info.Index
	}
	e.store(slot, config)
}

// store writes a slot and remembers the old one. Unlike set it does not count progress.
func (e *slotEditor) store(slot ring.Slot, config Slot) {
	if e.ownSlots == nil {
		e.state.Slots.chunks = slices.Clone(e.state.Slots.chunks)
		e.ownSlots = make([]bool, len(e.state.Slots.chunks))
	}
	if chunk := slot / chunkSlots; !e.ownSlots[chunk] {
		e.state.Slots.chunks[chunk] = slices.Clone(e.state.Slots.chunks[chunk])
		e.ownSlots[chunk] = true
	}
	if e.old == nil {
		e.old = make(map[ring.Slot][]ring.NodeIndex)
		e.oldEpochs = make(map[ring.Slot]ring.Epoch)
	}
	old := e.state.Slots.At(slot)
	if _, recorded := e.old[slot]; !recorded {
		e.old[slot] = old.replicas(e.before.info.Settings.Replicas)
		e.oldEpochs[slot] = old.Epoch
	}
	e.state.Slots.recovering += countIf(config.Recovering()) - countIf(old.Recovering())
	config.MovedBy = old.MovedBy // only creditMoves changes it
	e.state.Slots.set(slot, config)
}

// setWant sets the wanted replicas of a slot on behalf of a change. The change that set them before no longer waits for
// the slot.
func (e *slotEditor) setWant(number ring.Slot, row []ring.NodeIndex, by api.ChangeID) {
	slot, oldRow := e.state.Slots.At(number), e.state.Slots.want.Row(number)
	was, is := countIf(slot.isAsWanted(oldRow)), countIf(slot.isAsWanted(row))
	if slot.WantedBy == by {
		e.progress.count(by, tally{done: is - was})
	} else {
		e.progress.count(slot.WantedBy, tally{done: 1 - was, overtaken: 1 - was})
		e.progress.count(by, tally{done: is, total: 1})
	}
	e.copyWantChunk(number)
	copy(e.state.Slots.want.Row(number), row)
	slot.WantedBy = by
	slot.Updated, e.state.Slots.slotsIndex, e.state.Slots.planIndex = e.state.info.Index, e.state.info.Index, e.state.info.Index
	e.store(number, slot)
}

// copyWantChunk copies the chunk of the want table that holds a slot, unless this command did so before. Changes keep
// the table that they led to, so a chunk is never modified in place.
func (e *slotEditor) copyWantChunk(number ring.Slot) {
	want := &e.state.Slots.want
	if !e.ownNames {
		want.Names, e.ownNames = e.state.Nodes.names(), true
	}
	if chunk := int(number) * want.Replicas / len(want.Chunks[0]); !e.ownWantChunks[chunk] {
		want.Chunks[chunk] = slices.Clone(want.Chunks[chunk])
		e.ownWantChunks[chunk] = true
	}
}

// replaceWants sets the wanted replicas of all slots, with state none.
func (e *slotEditor) replaceWants(rows []ring.NodeIndex) {
	e.state.Slots.want = e.state.Slots.want.Replace(rows, e.state.Nodes.names())
	e.state.Slots.tableIndex = e.state.info.Index
}

// addPrevious adds the previous values of the rows that have changed to a delta.
func (e *slotEditor) addPrevious(reverse *ring.Delta) {
	for _, slot := range slices.Sorted(maps.Keys(e.old)) {
		now := e.state.Slots.At(slot)
		if e.oldEpochs[slot] == now.Epoch && slices.Equal(e.old[slot], now.replicas(e.state.info.Settings.Replicas)) {
			continue
		}
		reverse.Slots = append(reverse.Slots, slot)
		reverse.Epochs = append(reverse.Epochs, e.oldEpochs[slot])
		reverse.Owners = append(reverse.Owners, e.old[slot]...)
	}
}
