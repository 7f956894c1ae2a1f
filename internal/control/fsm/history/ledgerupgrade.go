package history

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/ledger"
)

// ledgerOfVersions returns a ledger with what the ring versions of the state say. A cluster begins with it when it reaches
// clusterinfo.HistoryLevel. Below that level, it answers the questions about the past.
func (v View) ledgerOfVersions(present *ring.Table) Ledger {
	built := Ledger{CausesAfter: v.changes.lastID}
	for class := range built.Shelves {
		built.Shelves[class].DroppedUntil = v.changes.completeSince()
	}
	at := RingAt{Table: present}
	first := ledger.Point{Version: v.info.Version(), Time: v.info.Clock}
	records := v.versions.records.Items
	var steps []ledger.Step
	for i, record := range slices.Backward(records) {
		first = ledger.Point{Version: api.Version{Generation: v.info.Generation, Number: record.Number}, Time: record.Time, Change: record.Change}
		if i == 0 {
			break // the time of the version before is not known
		}
		if step := record.stepTo(at.Table, first); !step.IsEmpty() {
			steps = append(steps, step)
		}
		at.undo(record)
	}
	built.Moves = built.Moves.Begin(first, ledger.HashingOf(v.info.Settings), onlyPrimaries(at.Table), 0)
	plans := newPlansOfVersions(v, at.Table.Nodes)
	for _, step := range slices.Backward(steps) {
		plans.credit(step)
		built.Moves = built.Moves.Append(step)
	}
	built.Moves = built.Moves.Trim(LedgerLimits.Moves)
	return built
}

// stepTo returns the step that has led to the table of the record's version.
func (r *versionRecord) stepTo(table *ring.Table, point ledger.Point) ledger.Step {
	step := ledger.Step{Point: point}
	for i, slot := range r.Before.Slots {
		if is := table.Primary(slot); is != r.primaryBefore(i) {
			step.Rows = append(step.Rows, ledger.Row{Slot: slot, Replicas: []ring.NodeIndex{is}, Change: r.Change})
		}
	}
	for _, was := range r.Before.Nodes {
		step.Nodes = append(step.Nodes, ledger.NodeEdit{Index: was.Index, Was: was.Node, Is: table.Nodes[was.Index]})
	}
	return step
}

// plansOfVersions finds the causes of moves that were made below clusterinfo.HistoryLevel, where the version of a handover names no change.
type plansOfVersions struct {
	later   []*Change // planned changes that begin after the last step
	running []*Change // those that ran at that step
	nodes   []ring.Node
}

func newPlansOfVersions(s View, nodes []ring.Node) *plansOfVersions {
	plans := &plansOfVersions{nodes: slices.Clone(nodes)}
	for _, change := range s.changes.list {
		if change.Planned() && change.With == 0 && change.First.Generation == s.info.Generation {
			plans.later = append(plans.later, change)
		}
	}
	return plans
}

// credit credits each move without a cause to the newest change that was running and wanted that primary. It needs all steps, in order.
func (p *plansOfVersions) credit(step ledger.Step) {
	for _, edit := range step.Nodes {
		p.nodes[edit.Index] = edit.Is
	}
	for len(p.later) > 0 && p.later[0].First.Number < step.Version.Number {
		p.running, p.later = append(p.running, p.later[0]), p.later[1:]
	}
	p.running = slices.DeleteFunc(p.running, func(change *Change) bool {
		return !change.IsUnfinished() && change.Last.Number < step.Version.Number
	})
	for i := range step.Rows {
		row := &step.Rows[i]
		if row.Change == 0 && row.Replicas[0] != ring.NoNode {
			row.Change = p.wanting(row.Slot, p.nodes[row.Replicas[0]].ID)
		}
	}
}

// wanting returns the newest running change that wants a primary for a slot, 0 if none does.
func (p *plansOfVersions) wanting(slot ring.Slot, primary api.NodeID) api.ChangeID {
	for _, change := range slices.Backward(p.running) {
		wanted := change.WantTable.Row(slot)[0]
		if int(wanted) < len(change.WantTable.Names) && change.WantTable.Names[wanted] == primary {
			return change.ID
		}
	}
	return 0
}
