package archivewatch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// View says who asks for a status, and where.
type View struct {
	Term     uint64 // of the leader
	IsLeader bool   // otherwise nothing is known from beats
	SeesKeys bool
	Now      time.Time
}

// detail returns a text that may name keys.
func (v View) detail(text string) string {
	if text == "" || v.SeesKeys {
		return text
	}
	return api.Withheld
}

// Status returns how the archive is doing.
func (w *Watch) Status(state *fsm.State, view View) api.ArchiveStatus {
	status := api.ArchiveStatus{State: api.ArchiveOff, Former: state.Archives.Former, Backup: state.Archives.LastBackup()}
	a := state.Archives.Current
	if a == nil {
		return status
	}
	status.Settings, status.Enabled = new(a.ArchiveSettings), time.UnixMilli(a.Enabled).UTC()
	status.Versioned, status.Catalog = a.Versioned, a.Catalog
	if a.Summary != nil {
		status.Summary = new(*a.Summary)
		status.Summary.Faults = slices.Clone(a.Summary.Faults)
		for i, fault := range a.Summary.Faults {
			status.Summary.Faults[i] = view.detail(fault)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &period{began: view.Now}
	if view.IsLeader {
		w.follow(state, view.Term, view.Now)
		p = &w.period
	}
	p.addNodes(&status, state, view)
	if p.able(state, p.archiver, view.Now) != nil {
		status.Archiver = p.archiver
	}
	status.Monthly = p.rate.monthly(view.Now)
	status.Findings = (&examination{ArchiveStatus: status, View: view, period: p, state: state}).run()
	switch {
	case len(status.Findings) > 0:
		status.State = api.ArchiveDegraded
	case !status.IsComplete():
		status.State = api.ArchiveStarting
	default:
		status.State = api.ArchiveOn
	}
	return status
}

// addNodes adds the nodes, and their sums.
func (p *period) addNodes(status *api.ArchiveStatus, state *fsm.State, view View) {
	held, reported := state.Slots.Held(), 0
	var lag api.Duration
	for _, registered := range state.Nodes.List() {
		shown := p.showNode(state, registered.Registration.ID, view)
		status.Nodes, status.HeldBytes = append(status.Nodes, shown), status.HeldBytes+shown.HeldBytes
		if shown.Lag != nil {
			lag, reported = max(lag, *shown.Lag), reported+held[registered.Index]
		}
		if shown.Drill != nil {
			status.Drill = addDrill(status.Drill, shown.Node, *shown.Drill)
		}
	}
	if reported == state.Slots.Count() {
		status.Lag = &lag
	}
}

func addDrill(sum *api.ArchiveDrill, id api.NodeID, drill api.ArchiveDrill) *api.ArchiveDrill {
	sum = cmp.Or(sum, new(api.ArchiveDrill))
	if sum.Keys, sum.Different = sum.Keys+drill.Keys, sum.Different+drill.Different; drill.Time.After(sum.Time) {
		sum.Time = drill.Time
	}
	if sum.Problem == "" && drill.Problem != "" {
		sum.Problem = fmt.Sprintf("node %s: %s", id, drill.Problem)
	}
	return sum
}

func (p *period) showNode(state *fsm.State, id api.NodeID, view View) api.ArchiveNode {
	a, shown := state.Archives.Current, api.ArchiveNode{Node: id, State: api.ArchiveNodeUnknown}
	if drill, exists := a.Drills[id]; exists {
		drill.Problem = view.detail(drill.Problem)
		shown.Drill = &drill
	}
	known := p.heard(state, id, view.Now)
	if known == nil {
		return shown
	}
	report := known.report
	switch {
	case report == nil:
		shown.State = api.ArchiveNodeNoKey
	case report.KeyID != a.KeyID && report.KeyID != a.OldKeyID: // a rotation reaches a node with its next beat
		shown.State, shown.KeyID = api.ArchiveNodeWrongKey, report.KeyID
	case report.Archive == a.ID:
		shown.State, shown.KeyID, shown.Problem = api.ArchiveNodeOK, report.KeyID, view.detail(report.Problem)
		shown.HeldBytes, shown.HoldMax = report.HeldBytes, report.HoldMax
		if report.Problem != "" {
			shown.State = api.ArchiveNodeFailing
		}
		if report.Problem == "" || report.Lag > 0 { // a node that cannot open the bucket may not measure it
			shown.Lag = new(report.Lag)
		}
	}
	return shown
}

// Obstacle says why the archive cannot erase a key of a slot now, or returns "". It needs the leader.
func (w *Watch) Obstacle(state *fsm.State, slot api.Slot, view View) string {
	if state.Archives.Current == nil || !view.IsLeader {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.follow(state, view.Term, view.Now); view.Now.Sub(w.began) < settleTime {
		return ""
	}
	if w.able(state, w.archiver, view.Now) == nil {
		return "no node can be the archiver"
	}
	if problem := w.archiverProblem(state, view.Now); problem != "" {
		return "the archiver fails: " + view.detail(problem)
	}
	primary := state.Nodes.At(state.Slots.At(slot).Primary)
	if primary == nil || w.showNode(state, primary.Registration.ID, view).State != api.ArchiveNodeOK {
		return fmt.Sprintf("the primary of slot %d does not upload", slot)
	}
	return ""
}

func (p *period) archiverProblem(state *fsm.State, now time.Time) string {
	if report := p.able(state, p.archiver, now); report != nil {
		return cmp.Or(report.ArchiverProblem, p.inherited)
	}
	return p.inherited
}
