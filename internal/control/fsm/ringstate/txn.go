package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Txn applies one command to the ring. Its editors copy what they modify and remember the previous entries, so that Commit can store the
// reverse delta.
type Txn struct {
	Result Result

	info          *clusterinfo.Info
	before, state View
	changes       *history.Recorder
	tenants       Tenants

	nodes       nodeEditor
	slots       slotEditor
	oldSettings *api.Settings     // nil if they have not changed
	continued   []*history.Change // earlier changes that this command counts as its own
}

// Result is what a command of the ring tells its proposer, besides the change.
type Result struct {
	Node     *Node // of a registration
	Created  bool  // the registration added a node
	Verdicts []api.ProposalResult
	Refused  []api.SourceRefusal // the steps of a Reading that were not taken
}

// Tenants is what the ring needs of the tenants during a command.
type Tenants interface {
	Requirements
	// NodeRemoved is called after a node has left the list.
	NodeRemoved()
}

// NewTxn returns the transaction of a command. state is a shallow copy of before, which the command modifies.
func NewTxn(before, state View, changes *history.Recorder, tenants Tenants) Txn {
	return Txn{
		info: state.info, before: before, state: state, changes: changes, tenants: tenants,
		nodes: nodeEditor{before: before, state: state, changes: changes},
		slots: slotEditor{before: before, state: state, progress: progress{state: state, changes: changes}},
	}
}

// Command is a command that changes the ring.
type Command interface {
	apply(t *Txn) *api.Problem
}

// Apply applies a command. If it returns a problem, the caller must discard the state.
func (t *Txn) Apply(command Command) *api.Problem {
	switch command.(type) {
	case ProposeSlots, Cancel, Evict, Force:
		if !t.info.HandsOver() {
			return needsHandovers(t.info.Settings)
		}
	}
	return command.apply(t)
}

// Found creates the slots of a new cluster, which has its settings already.
func (t *Txn) Found() {
	t.state.Slots.found(1 << t.info.Settings.SlotBits)
	t.state.Slots.want = wanttable.New(t.state.Slots.Count(), t.info.Settings.Replicas)
	t.oldSettings, t.state.Slots.slotsIndex = &api.Settings{}, t.info.Index
}

// Settle does what follows from any command, of whatever part: it asks for plans that are due, lends and returns slots, and finds the
// cause of each move.
func (t *Txn) Settle() {
	t.planAfterRecovery()
	t.SettlePreview()
	t.settleCacheEpochs()
	t.creditMoves()
}

// SettlePreview is Settle for a state that will be discarded.
func (t *Txn) SettlePreview() {
	t.lendSlots()
	t.followNodes()
}

// Commit gives the ring its next version if an entry or a setting has changed. It then brings the changes up to date.
func (t *Txn) Commit() {
	reverse := ring.Delta{Nodes: t.nodes.previous()}
	t.slots.addPrevious(&reverse)
	if len(reverse.Nodes)+len(reverse.Slots) > 0 || t.oldSettings != nil {
		t.info.Number++
		t.changes.AddVersion(reverse, t.oldSettings)
	}
	for _, change := range t.changes.Made() {
		change.First, change.Last = t.info.Version(), t.info.Version()
	}
	t.slots.progress.update()
}

// WriteLedger is the last step of a command. A restore or a rebuild has moved every slot, if only to where it was.
func (t *Txn) WriteLedger() {
	beginsGeneration := t.changes.WriteLedger((*ledgerRing)(&t.before), (*ledgerRing)(&t.state), len(t.slots.old) > 0)
	if !beginsGeneration {
		return
	}
	for _, slot := range t.state.Slots.each() { // no other state has this table
		slot.MovedBy = t.changes.Result
	}
}

// ledgerRing is a view as a history.Ring.
type ledgerRing View

func (r *ledgerRing) Table() *ring.Table { return View(*r).Table() }

func (r *ledgerRing) Entry(index ring.NodeIndex) ring.Node {
	node := View(*r).ringNode(r.Nodes.At(index))
	return ring.Node{ID: node.ID, Address: node.Address, Status: node.Status} // the ledger keeps no epochs and no weights
}

func (r *ledgerRing) Primary(number ring.Slot) (ring.NodeIndex, api.ChangeID) {
	slot := r.Slots.At(number)
	return slot.servedBy(), slot.MovedBy
}

func (t *Txn) admission() Admission { return t.state.Admission(t.tenants) }
