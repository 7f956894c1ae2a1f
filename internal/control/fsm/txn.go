package fsm

import (
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// txn is a state under construction. It connects the transactions of the parts, which all modify that state.
type txn struct {
	before *State
	state  State
	header Header
	// cluster has the services before the command. It is set only for a command from the log.
	cluster *Cluster

	changes  history.Recorder
	ring     ringstate.Txn
	archives archives.Txn
	tenants  tenants.Txn
}

func newTxn(before *State, index uint64, header Header) *txn {
	t := &txn{before: before, state: *before, header: header}
	t.state.Index = index
	t.state.Clock = max(before.Clock, header.Time)
	t.header.Time = t.state.Clock
	t.state.results.trim(t.state.Clock)
	next := &t.state
	t.changes = history.NewRecorder(before.History(), next.History(), header.Actor)
	t.ring = ringstate.NewTxn(before.Ring(), next.Ring(), &t.changes, &t.tenants)
	t.archives = archives.NewTxn(&next.Info, &next.Archives, &t.changes, &next.Nodes, &t.tenants)
	t.tenants = tenants.NewTxn(before.Tenants(), next.Tenants(), &t.changes, &t.ring, t)
	return t
}

// commit completes the state after the last change.
func (t *txn) commit() {
	t.ring.Commit()
	t.tenants.Commit()
	if t.state.Archives.Current != nil && t.needsArchiving() {
		t.archives.Revise()
	}
}

// result returns what the proposer of a command gets that was committed.
func (t *txn) result() Result {
	ofRing := t.ring.Result
	return Result{
		Change: t.changes.Result, Note: t.changes.Note, Version: t.state.Version(),
		Node: ofRing.Node, Created: ofRing.Created, Verdicts: ofRing.Verdicts, Refused: ofRing.Refused, Term: t.archives.Term,
	}
}

// newState returns a copy of the state. A pointer into the txn would keep the state before it in memory, and so all
// states back to the first.
func (t *txn) newState() *State {
	after := t.state
	return &after
}
