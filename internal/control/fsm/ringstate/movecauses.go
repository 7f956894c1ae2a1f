package ringstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// From clusterinfo.HistoryLevel on, every move of a primary belongs to a change. That change is never older than the one of the slot's previous
// move, so the changes add up: applied in the order of their IDs, they give the present primaries. If no change fits, the move gets an
// incidental one, which If-Match ignores.

// handoverPause is how long after its last move a handover takes more. It only groups rows of the history.
const handoverPause = 60_000 // milliseconds

// move is a slot that the command has given another primary.
type move struct {
	number   ring.Slot
	slot     Slot       // after the command
	from, to api.NodeID // "": none
}

// allows reports whether a change may be the cause of the move.
func (m move) allows(change *history.Change) bool {
	return change != nil && change.ID >= m.slot.MovedBy
}

// creditMoves finds the cause of each move of the command, and extends that change to the version that the command makes.
func (t *Txn) creditMoves() {
	if t.before.info.Level < clusterinfo.HistoryLevel || t.info.Generation != t.before.info.Generation || len(t.slots.old) == 0 {
		return
	}
	causes := newMoveCauses(t)
	slots := slices.Sorted(maps.Keys(t.slots.old))
	moved := make(map[api.ChangeID]int)
	for _, number := range slots {
		m := move{number: number, slot: t.state.Slots.At(number)}
		m.from, m.to = t.before.Nodes.At(t.slots.old[number][0]).ID(), t.state.Nodes.At(m.slot.servedBy()).ID()
		if m.from == m.to {
			continue
		}
		m.slot.MovedBy = causes.of(m).ID
		t.state.Slots.set(number, m.slot) // the command has copied the slot
		t.changes.Credited = cmp.Or(t.changes.Credited, m.slot.MovedBy)
		moved[m.slot.MovedBy]++
	}
	if len(moved) == 0 && t.changes.Result == 0 {
		t.changes.Credited = causes.ofFollowers(slots)
		moved[t.changes.Credited] = 0
	}
	for _, id := range slices.Sorted(maps.Keys(moved)) {
		t.changes.Extend(id, moved[id], causes.countsItself(id))
	}
	if credited := t.state.history.Find(t.changes.Credited); credited != nil && t.changes.Result == 0 {
		t.changes.Cause = credited.Cause()
	}
}

// moveCauses finds the changes that the moves of one command belong to.
type moveCauses struct {
	before, state View
	changes       *history.Recorder
	oldSlots      map[ring.Slot][]ring.NodeIndex // the previous rows of the slots that the command has set

	made       map[api.NodeID]*history.Change     // the changes that the command itself has made, by their nodes
	returns    map[api.NodeID]*history.Change     // the results of lastReturn
	together   map[api.ChangeID][]*history.Change // the results of plannedWith
	incidental []*history.Change                  // that moves of this command have got
}

func newMoveCauses(t *Txn) *moveCauses {
	causes := &moveCauses{
		before: t.before, state: t.state, changes: t.changes, oldSlots: t.slots.old,
		made: make(map[api.NodeID]*history.Change), returns: make(map[api.NodeID]*history.Change),
		together: make(map[api.ChangeID][]*history.Change),
	}
	for _, change := range slices.Concat(t.continued, t.changes.Made()) {
		if change.Node != "" {
			causes.made[change.Node] = change
		}
	}
	return causes
}

// of returns the cause of a move: what the command was about, else what the slot was waiting for, else an incidental change.
func (c *moveCauses) of(m move) *history.Change {
	asked, planned := c.amongPlanned(m, c.askedFor(m)), c.amongPlanned(m, c.planning(m))
	for _, change := range []*history.Change{asked, c.withholding(m), planned, c.returning(m)} {
		if m.allows(change) {
			return change
		}
	}
	if interrupted := cmp.Or(asked, planned); interrupted != nil {
		return c.incidentalChange(m, continuationOf(interrupted))
	}
	return c.incidentalChange(m, c.describe(m))
}

// askedFor returns the change that the command has made or planned. The end of a recovery is only a result of its moves.
func (c *moveCauses) askedFor(m move) *history.Change {
	change := cmp.Or(c.made[m.from], c.made[m.to], c.state.history.Find(c.changes.Result))
	if change == nil {
		return nil
	}
	if change.Kind == "recovered" && !change.Planned() {
		return nil
	}
	return change
}

// ringKinds are the commands that say how many slots they move. In mode none, no change that is planned with them takes any of these moves.
var ringKinds = []string{"rollback", "rebalance", "plan"}

// amongPlanned returns, of the changes that were planned together with the last one, the newest that is about the move: it takes
// slots from the old primary, or else gives some to the new one. If there is none, it returns the last one, which may be nil.
func (c *moveCauses) amongPlanned(m move, last *history.Change) *history.Change {
	if last == nil || !last.Planned() {
		return last
	}
	if slices.Contains(ringKinds, last.Kind) && !c.state.info.HandsOver() && c.state.info.Level >= api.PastSettingsLevel {
		return last
	}
	var gives *history.Change
	for _, change := range slices.Backward(c.plannedWith(last)) {
		hasEmptied := m.from == "" && change.ID == m.slot.MovedBy
		takes := m.from != "" && change.Node == m.from && !change.IsJoin()
		if takes || hasEmptied {
			return change
		}
		if gives == nil && m.to != "" && change.Node == m.to && slices.Contains(spreadingKinds, change.Kind) {
			gives = change
		}
	}
	return cmp.Or(gives, last)
}

// plannedWith returns a change, after those that were planned together with it.
func (c *moveCauses) plannedWith(last *history.Change) []*history.Change {
	if c.together[last.ID] == nil {
		for _, change := range c.state.history.List() {
			if change.With == last.ID || change.ID == last.ID {
				c.together[last.ID] = append(c.together[last.ID], change)
			}
		}
	}
	return c.together[last.ID]
}

// withholding returns the change that has left the slot without a primary, as a restore does until the nodes have reported.
func (c *moveCauses) withholding(m move) *history.Change {
	if m.from != "" {
		return nil
	}
	return c.state.history.Find(m.slot.MovedBy)
}

// planning returns the slot's running change if it wants the move: the slot has reached its wanted primary, or left an unwanted node.
func (c *moveCauses) planning(m move) *history.Change {
	wanted := c.state.Slots.Wanted(m.number)
	hasLeftUnwanted := !slices.Contains(wanted, c.oldSlots[m.number][0])
	isWanted := c.reachesWanted(m) || hasLeftUnwanted
	if m.to == "" || !isWanted {
		return nil
	}
	return c.running(m.slot)
}

func (c *moveCauses) running(slot Slot) *history.Change {
	change := c.state.history.Find(slot.WantedBy)
	if change == nil || change.Status != api.ChangeRunning {
		return nil
	}
	return change
}

func (c *moveCauses) reachesWanted(m move) bool {
	return m.to != "" && c.state.Slots.want.Row(m.number)[0] == m.slot.Primary
}

// returning returns the return of the wanted primary, if that gets back a slot which it had when it left.
func (c *moveCauses) returning(m move) *history.Change {
	if !c.reachesWanted(m) {
		return nil
	}
	change := c.lastReturn(m.to)
	if change == nil || change.ID < m.slot.WantedBy {
		return nil
	}
	return change
}

// returnKinds are the changes after which a node gets back the slots that it had.
var returnKinds = []string{"return", "replace", api.ChangeKindRestart, api.ChangeKindReconnect}

// lastReturn returns the last change with which a node's process has begun to serve, nil if the list has none.
func (c *moveCauses) lastReturn(node api.NodeID) *history.Change {
	change, isKnown := c.returns[node]
	if !isKnown {
		change = c.state.history.Newest(func(change *history.Change) bool {
			return change.Node == node && slices.Contains(returnKinds, change.Kind)
		})
		c.returns[node] = change
	}
	return change
}

// ofFollowers returns the change that a version without moves belongs to, 0 if there is none: the running change of one of its
// slots, or the return of a follower that a slot has lacked since then.
func (c *moveCauses) ofFollowers(slots []ring.Slot) api.ChangeID {
	for _, number := range slots {
		was, is := c.before.Slots.At(number), c.state.Slots.At(number)
		if was.Epoch == is.Epoch {
			continue
		}
		if change := c.running(is); change != nil && !was.isAsWanted(c.state.Slots.want.Row(number)) {
			return change.ID
		}
		for _, replica := range is.ISR {
			if _, wasInSync := was.holds(replica.Node); wasInSync {
				continue
			}
			if change := c.lastReturn(c.state.Nodes.At(replica.Node).ID()); change != nil && was.Updated <= change.Updated {
				return change.ID
			}
		}
	}
	return 0
}

// countsItself reports whether the command that has made a change has set its progress.
func (c *moveCauses) countsItself(id api.ChangeID) bool {
	change := c.state.history.Find(id)
	if change == nil || slices.Contains(c.incidental, change) {
		return false
	}
	return change.Progress.Total > 0 && c.changes.HasUpdated(id)
}

// continuationOf is for a change that moves a slot on after a later change, such as a failover, has moved it.
func continuationOf(change *history.Change) history.Incident {
	return history.Incident{
		Kind: api.ChangeKindHandover, Node: change.Node, Actor: change.Actor, Words: change.Cause() + ", continued",
		Detail: fmt.Sprintf("moves of change %d that follow those of later changes", change.ID),
	}
}

// describe is for a move that no change has asked for.
func (c *moveCauses) describe(m move) history.Incident {
	node := cmp.Or(m.from, m.to)
	was, is := c.before.Nodes.Get(node), c.state.Nodes.Get(node)
	switch kind := ownership.ProposalKind(m.slot.Kind); {
	case was != nil && is != nil && was.Session != is.Session:
		return history.Incident{Kind: api.ChangeKindRestart, Node: node, Actor: c.changes.Actor, Detail: "it has restarted before it counted as down"}
	case kind == ownership.Promote || kind == ownership.Compare || c.state.info.Lends() && is != nil && is.Away:
		return history.Incident{Kind: api.ChangeKindFailover, Node: node, Actor: c.changes.Actor}
	default:
		return history.Incident{Kind: api.ChangeKindHandover, Node: node, Actor: "node " + string(node)}
	}
}

// incidentalChange returns a change with the description. Moves in a row share one, unless their cause is another restart.
func (c *moveCauses) incidentalChange(m move, described history.Incident) *history.Change {
	fits := func(change *history.Change) bool {
		return m.allows(change) && change.Kind == described.Kind && change.Node == described.Node && change.Detail == described.Detail
	}
	if i := slices.IndexFunc(c.incidental, fits); i >= 0 {
		return c.incidental[i]
	}
	change := c.state.history.Newest(func(change *history.Change) bool {
		return described.Kind != api.ChangeKindRestart && c.state.info.Clock-change.Finished < handoverPause && fits(change)
	})
	if change == nil {
		change = c.changes.AddIncidental(described)
	}
	c.incidental = append(c.incidental, change)
	return change
}
