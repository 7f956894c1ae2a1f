package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// txn is a state under construction. It copies what it modifies and records the previous ring entries, so that
// assignVersion can store the reverse delta.
type txn struct {
	before *State
	state  State
	header Header
	result Result

	cause       string                 // of the next ring version
	newChanges  []*Change              // that this command made
	continued   []*Change              // earlier changes that this command counts as its own
	updated     []api.ChangeID         // changes that this command made, or edited with an event
	dropped     []*Change              // that have left the list, for the ledger
	credited    api.ChangeID           // of the next ring version, if the command's result has none; see creditMoves
	leaving     []ring.NodeIndex       // nodes to remove at the end of this command
	tallies     map[api.ChangeID]tally // slots moved, by the change that wanted them to move
	oldNodes    map[ring.NodeIndex]ring.Node
	oldSlots    map[ring.Slot][]ring.NodeIndex
	oldEpochs   map[ring.Slot]ring.Epoch
	oldSettings *api.Settings
	// repeatsPast says that the command only repeats what a snapshot has missed. A later snapshot must still count as later.
	repeatsPast bool
	// unknownSince is the time from which the ledger of a restored state does not know the ring, 0 if it knows all.
	unknownSince int64

	// These report which parts of the state are copies already; the others are shared with the state before.
	ownNodes      bool
	ownSlots      []bool // chunks of the slot table; nil: none
	ownWantChunks [chunkCount]bool
	ownNames      bool // of the want table
	ownChanges    bool
}

func newTxn(before *State, index uint64, header Header) *txn {
	t := &txn{before: before, state: *before, header: header}
	t.state.Index = index
	t.state.Clock = max(before.Clock, header.Time)
	t.header.Time = t.state.Clock
	t.state.results.trim(t.state.Clock)
	return t
}

// setNode puts a node at an index; nil frees the index.
func (t *txn) setNode(index ring.NodeIndex, node *Node) {
	if !t.ownNodes {
		t.state.nodes.byIndex = slices.Clone(t.state.nodes.byIndex)
		t.ownNodes = true
	}
	for int(index) >= len(t.state.nodes.byIndex) {
		t.state.nodes.byIndex = append(t.state.nodes.byIndex, nil)
	}
	if t.oldNodes == nil {
		t.oldNodes = make(map[ring.NodeIndex]ring.Node)
	}
	old := t.state.nodes.byIndex[index]
	if _, recorded := t.oldNodes[index]; !recorded {
		t.oldNodes[index] = old.ringNode()
	}
	t.state.nodes.awaited += countIf(node.awaited()) - countIf(old.awaited())
	if node.slotNode() != old.slotNode() {
		t.state.slotsIndex = t.state.Index
	}
	t.state.planIndex = t.state.Index
	t.state.nodes.byIndex[index] = node
}

// setSlot sets the configuration of a slot, and counts the progress of the change that moves it.
func (t *txn) setSlot(slot ring.Slot, config Slot) {
	if t.state.HandsOver() {
		row := t.state.want.row(slot)
		was := t.state.slots.at(slot)
		config = t.state.trackHistory(was, config)
		t.countMoves(config.WantedBy, tally{done: countIf(config.isAsWanted(row)) - countIf(was.isAsWanted(row))})
		config.Updated, t.state.slotsIndex = t.state.Index, t.state.Index
	} else {
		t.state.tableIndex = t.state.Index
	}
	t.storeSlot(slot, config)
}

// storeSlot writes a slot and remembers the old one. Unlike setSlot it does not count progress.
func (t *txn) storeSlot(slot ring.Slot, config Slot) {
	if t.ownSlots == nil {
		t.state.slots.chunks = slices.Clone(t.state.slots.chunks)
		t.ownSlots = make([]bool, len(t.state.slots.chunks))
	}
	if chunk := slot / chunkSlots; !t.ownSlots[chunk] {
		t.state.slots.chunks[chunk] = slices.Clone(t.state.slots.chunks[chunk])
		t.ownSlots[chunk] = true
	}
	if t.oldSlots == nil {
		t.oldSlots = make(map[ring.Slot][]ring.NodeIndex)
		t.oldEpochs = make(map[ring.Slot]ring.Epoch)
	}
	old := t.state.slots.at(slot)
	if _, recorded := t.oldSlots[slot]; !recorded {
		t.oldSlots[slot] = old.replicas(t.before.Settings.Replicas)
		t.oldEpochs[slot] = old.Epoch
	}
	t.state.recovering += countIf(config.Recovering()) - countIf(old.Recovering())
	config.MovedBy = old.MovedBy // only creditMoves changes it
	t.state.slots.set(slot, config)
}

// addChange records a change that this command made.
func (t *txn) addChange(kind string, node api.NodeID, status api.ChangeStatus) *Change {
	t.copyChanges()
	t.state.changes.lastID++
	t.state.changes.incidental = 0
	change := &Change{
		ID: t.state.changes.lastID, Kind: kind, Node: node, Actor: t.header.Actor,
		Time: t.header.Time, Status: status, Updated: t.updateIndex(),
	}
	if status == api.ChangePending {
		t.state.changes.pending = append(slices.Clone(t.state.changes.pending), change.ID)
	} else {
		change.Finished = t.header.Time
	}
	t.state.changes.list = append(t.state.changes.list, change)
	t.dropped = append(t.dropped, t.state.changes.trim(t.state.Level)...)
	t.newChanges = append(t.newChanges, change)
	t.updated = append(t.updated, change.ID)
	t.cause = change.cause()
	t.result.Change = change.ID
	return change
}

func (t *txn) copyChanges() {
	if !t.ownChanges {
		t.state.changes.list = slices.Clone(t.state.changes.list)
		t.ownChanges = true
	}
}

// updateIndex returns the log index with which updates of changes are dated. Members of level 1 do not date them.
func (t *txn) updateIndex() uint64 {
	if t.state.Level < EventsLevel {
		return 0
	}
	return t.state.Index
}

// editChange modifies a recorded change. That is an event.
func (t *txn) editChange(id api.ChangeID, edit func(*Change)) {
	t.updated = append(t.updated, id)
	t.editQuietly(id, func(change *Change) {
		change.Updated = t.updateIndex()
		edit(change)
	})
}

// editQuietly modifies a recorded change without an event. A change that is no longer kept is ignored.
func (t *txn) editQuietly(id api.ChangeID, edit func(*Change)) {
	for _, change := range t.newChanges {
		if change.ID == id {
			edit(change)
			return
		}
	}
	i, isListed := t.state.changes.search(id)
	if !isListed {
		return
	}
	t.copyChanges()
	edited := *t.state.changes.list[i]
	edit(&edited)
	t.state.changes.list[i] = &edited
}

// supersede ends a change that has not been planned.
func (t *txn) supersede(change *Change) {
	t.editChange(change.ID, func(change *Change) {
		change.Status, change.Finished = api.ChangeSuperseded, t.header.Time
	})
}

// supersedeExpiries marks a node's held and pending expiries as superseded: the node came back, or an operator decided what
// happens to its slots.
func (t *txn) supersedeExpiries(node *Node) {
	id := node.Registration.ID
	for _, change := range t.before.HeldChanges() {
		if change.Node == id {
			t.supersede(change)
		}
	}
	if node.Maintenance == 0 && !t.state.HandsOver() && !t.state.Lends() {
		return // members below api.CacheLevel leave such an expiry to the next plan
	}
	var ended []api.ChangeID
	for _, change := range t.before.Pending() {
		if change.Node == id && change.IsExpiry() {
			t.supersede(change)
			ended = append(ended, change.ID)
		}
	}
	t.state.changes.pending = without(t.state.changes.pending, ended)
}

// commit completes the state after the last change.
func (t *txn) commit() {
	t.assignVersion()
	t.updateProgress()
	t.dateLimits()
	t.reviseArchive()
	t.result.Version = t.state.Version()
}

// assignVersion gives the ring its next version if an entry or a setting changed, and sets the version of the new
// changes.
func (t *txn) assignVersion() {
	reverse := t.reverseDelta()
	if len(reverse.Nodes)+len(reverse.Slots) > 0 || t.oldSettings != nil {
		t.state.Number++
		t.state.versions.add(&versionRecord{
			Number: t.state.Number, Time: t.header.Time, Cause: t.cause, Before: reverse, Settings: t.oldSettings,
			Change: t.changeOfVersion(),
		})
		if t.state.Level >= api.HistoryLevel { // a change that has ended in this command has not seen this version
			t.editQuietly(t.result.Change, func(change *Change) { change.Last = t.state.Version() })
		}
	}
	for _, change := range t.newChanges {
		change.First, change.Last = t.state.Version(), t.state.Version()
	}
}

// changeOfVersion returns the change that the command's ring version belongs to, 0 if there is none.
func (t *txn) changeOfVersion() api.ChangeID { return cmp.Or(t.result.Change, t.credited) }

// reverseDelta returns the previous values of the ring entries that changed.
func (t *txn) reverseDelta() ring.Delta {
	var reverse ring.Delta
	for _, index := range slices.Sorted(maps.Keys(t.oldNodes)) {
		if old := t.oldNodes[index]; old != t.state.NodeAt(index).ringNode() {
			reverse.Nodes = append(reverse.Nodes, ring.NodeEntry{Index: index, Node: old})
		}
	}
	for _, slot := range slices.Sorted(maps.Keys(t.oldSlots)) {
		now := t.state.slots.at(slot)
		if t.oldEpochs[slot] == now.Epoch && slices.Equal(t.oldSlots[slot], now.replicas(t.state.Settings.Replicas)) {
			continue
		}
		reverse.Slots = append(reverse.Slots, slot)
		reverse.Epochs = append(reverse.Epochs, t.oldEpochs[slot])
		reverse.Owners = append(reverse.Owners, t.oldSlots[slot]...)
	}
	return reverse
}

// newState returns a copy of the state. A pointer into the txn would keep the state before it in memory, and so all
// states back to the first.
func (t *txn) newState() *State {
	after := t.state
	return &after
}
