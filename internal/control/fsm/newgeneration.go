package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// GenerationStart says why and how a new generation starts.
type GenerationStart struct {
	Kind   string // of the change in the history: restore or recover
	Actor  string
	Time   time.Time
	Detail string // where the state comes from
	// Level is the FSM level to raise the state to; a lower one has no effect.
	Level int
	// Members replaces the control-plane members; nil keeps them.
	Members []Member
}

// Fresh reports whether nothing happened in the cluster since its bootstrap.
func (s *State) Fresh() bool { return s.changes.lastID <= 1 && len(s.nodes.byID) == 0 }

// WithNewGeneration returns this state with the nodes, slots and settings of another one, in a new generation. What
// belongs to the control plane itself, such as members, level and stored results, is kept.
//
// The other state may be older than what the nodes have. Therefore all sessions end, epochs start above those of all
// earlier generations, and a slot is not served until the stores that may know better have sent a Report. The longer of
// the two histories is kept, so that change IDs never run backwards. Of earlier generations, only the ledger has the rings.
func (s *State) WithNewGeneration(from *State, start GenerationStart) *State {
	t := newTxn(s, s.Index+1, At(start.Time, By(start.Actor)))
	start.apply(t, from)
	t.recordHistory()
	return t.newState()
}

func (g GenerationStart) apply(t *txn, from *State) {
	was, next := t.before, &t.state
	next.Clock = max(next.Clock, from.Clock)
	t.header.Time = next.Clock
	next.Level = max(next.Level, g.Level)
	if g.Members != nil {
		next.Members, next.RequestedMembers = g.Members, nil
	}
	next.Cluster, next.Settings, next.kind = from.Cluster, from.Settings, from.kind
	next.Generation = max(was.Generation, from.Generation) + 1
	next.Number = max(was.Number, from.Number) + 1
	next.versions = versionLog{}
	next.want, next.removed = from.want, from.removed
	next.slotsIndex, next.planIndex = next.Index, next.Index
	next.nodes.adopt(from)
	t.adoptSlots(from)
	next.changes.adopt(t, from)
	t.ownChanges = true
	t.adoptParts(func(p part) { p.restore(t, from, g) })
	change := t.addChange(g.Kind, "", api.ChangePending)
	change.Lossy = true
	change.Detail = fmt.Sprintf("%s; %d slots wait for reports", g.Detail, next.recovering)
	change.First, change.Last = next.Version(), next.Version()
}

// adopt copies the nodes of another state. None of them has a session, and those that send heartbeats have to
// report.
func (n *nodeTable) adopt(from *State) {
	*n = nodeTable{byIndex: make([]*Node, len(from.nodes.byIndex)), byID: from.nodes.byID}
	for i, known := range from.nodes.byIndex {
		if known == nil {
			continue
		}
		node := *known
		node.Held, node.Out, node.Awaited = false, false, !node.Static()
		node.CutOff = ""
		if !node.Static() {
			node.Session = ""
		}
		if node.ResetsOnDown() && node.Status == api.NodeDown && !from.HandsOver() {
			node.Awaited = false
		}
		n.byIndex[i] = &node
		n.awaited += countIf(node.Awaited)
	}
}

// adoptSlots copies the slots of another state, and sets which of them wait for reports. In a managed cluster the
// replaced state counts too: a slot also waits for the replicas that it names, registered or not.
func (t *txn) adoptSlots(from *State) {
	s, replaced, count := &t.state, t.before, from.slots.count()
	s.slots, s.recovering = newSlotTable(count), 0
	floor := api.EpochFloor(s.Generation)
	for number, slot := range from.slots.all() {
		claim, known := from.nodes.claimOf(slot), slot.knownEpoch()
		if s.HandsOver() && replaced.Cluster == from.Cluster && int(number) < replaced.slots.count() {
			claim, known = replaced.newerClaim(number, claim, known)
		}
		slot.Known = known
		slot.Epoch, slot.Kind, slot.Proposer, slot.Proposal = floor+1, KindReport, "", 0
		slot.WantedBy, slot.Reports = 0, nil
		if s.Level < api.DiskFaultsLevel {
			slot.Former = nil
		}
		if s.HandsOver() {
			slot.Updated = s.Index
			slot = s.nodes.awaitReports(slot, claim)
		} else {
			slot.Awaits = s.nodes.awaitedOwner(slot)
		}
		s.slots.set(number, slot)
		s.recovering += countIf(slot.Recovering())
	}
}

// awaitedOwner returns the node that has to report before the slot is served, with state none. It is "" if the owner
// resets, because its state may be lost anyway, or is static, because it cannot report.
func (n *nodeTable) awaitedOwner(slot Slot) api.NodeID {
	owner := n.at(slot.Primary)
	if owner == nil {
		if owner = n.get(slot.Awaits); owner == nil {
			return slot.Awaits
		}
	}
	if !owner.Awaited || owner.ResetsOnDown() {
		return ""
	}
	return owner.Registration.ID
}

// keepsOwnHistory reports whether a state that restores another one has the longer history.
func keepsOwnHistory(own, from *State) bool { return own.changes.lastID >= from.changes.lastID }

// adopt keeps the longer of the two histories, and ends the changes in it that are not done.
func (l *changeLog) adopt(t *txn, from *State) {
	own := keepsOwnHistory(t.before, from)
	if !own {
		l.list, l.lastID = from.changes.list, from.changes.lastID
	}
	l.list, l.pending = slices.Clone(l.list), nil
	sameShape := from.slots.count() == t.before.slots.count() && from.want.replicas == t.before.want.replicas
	for i, change := range l.list {
		edited := *change
		if own && !sameShape {
			edited.want = wantTable{} // it has another number of slots or replicas
		}
		if change.isUnfinished() {
			edited.Status, edited.Finished, edited.Updated = api.ChangeSuperseded, t.state.Clock, t.updateIndex()
		}
		l.list[i] = &edited
	}
}
