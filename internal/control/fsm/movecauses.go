package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// From api.HistoryLevel on, every move of a primary belongs to a change. That change is never older than the one of the slot's previous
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
func (m move) allows(change *Change) bool { return change != nil && change.ID >= m.slot.MovedBy }

// creditMoves finds the cause of each move of the command, and extends that change to the version that the command makes.
func (t *txn) creditMoves() {
	if t.before.Level < api.HistoryLevel || t.state.Generation != t.before.Generation || len(t.oldSlots) == 0 {
		return
	}
	causes := newMoveCauses(t)
	slots := slices.Sorted(maps.Keys(t.oldSlots))
	moved := make(map[api.ChangeID]int)
	for _, number := range slots {
		m := move{number: number, slot: t.state.slots.at(number)}
		m.from, m.to = t.before.NodeAt(t.oldSlots[number][0]).id(), t.state.NodeAt(m.slot.servedBy()).id()
		if m.from == m.to {
			continue
		}
		m.slot.MovedBy = causes.of(m).ID
		t.state.slots.set(number, m.slot) // the command has copied the slot
		t.credited = cmp.Or(t.credited, m.slot.MovedBy)
		moved[m.slot.MovedBy]++
	}
	if len(moved) == 0 && t.result.Change == 0 {
		t.credited = causes.ofFollowers(slots)
		moved[t.credited] = 0
	}
	for _, id := range slices.Sorted(maps.Keys(moved)) {
		t.extendChange(id, moved[id], causes.countsItself(id))
	}
	if credited := t.state.changes.find(t.credited); credited != nil && t.result.Change == 0 {
		t.cause = credited.cause()
	}
}

// extendChange makes the version of this command the last one of a change.
func (t *txn) extendChange(id api.ChangeID, slots int, countsItself bool) {
	t.editQuietly(id, func(change *Change) {
		change.Last = api.Version{Generation: t.state.Generation, Number: t.state.Number + 1}
		if countsItself || change.isUnfinished() || change.With != 0 {
			return
		}
		change.Finished = t.header.Time
		change.Progress.Done += slots
		change.Progress.Total += slots
	})
}

// moveCauses finds the changes that the moves of one command belong to.
type moveCauses struct {
	*txn
	made       map[api.NodeID]*Change     // the changes that the command itself has made, by their nodes
	returns    map[api.NodeID]*Change     // the results of lastReturn
	together   map[api.ChangeID][]*Change // the results of plannedWith
	incidental []*Change                  // that moves of this command have got
}

func newMoveCauses(t *txn) *moveCauses {
	causes := &moveCauses{txn: t, made: make(map[api.NodeID]*Change), returns: make(map[api.NodeID]*Change)}
	causes.together = make(map[api.ChangeID][]*Change)
	for _, change := range slices.Concat(t.continued, t.newChanges) {
		if change.Node != "" {
			causes.made[change.Node] = change
		}
	}
	return causes
}

// of returns the cause of a move: what the command was about, else what the slot was waiting for, else an incidental change.
func (c *moveCauses) of(m move) *Change {
	asked, planned := c.amongPlanned(m, c.askedFor(m)), c.amongPlanned(m, c.planning(m))
	for _, change := range []*Change{asked, c.withholding(m), planned, c.returning(m)} {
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
func (c *moveCauses) askedFor(m move) *Change {
	change := cmp.Or(c.made[m.from], c.made[m.to], c.state.changes.find(c.result.Change))
	if change == nil {
		return nil
	}
	if change.Kind == "recovered" && !change.Planned() {
		return nil
	}
	return change
}

// amongPlanned returns, of the changes that were planned together with the last one, the newest that is about the move: it takes
// slots from the old primary, or else gives some to the new one. If there is none, it returns the last one, which may be nil.
func (c *moveCauses) amongPlanned(m move, last *Change) *Change {
	if last == nil || !last.Planned() {
		return last
	}
	var gives *Change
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
func (c *moveCauses) plannedWith(last *Change) []*Change {
	if c.together[last.ID] == nil {
		for _, change := range c.state.changes.list {
			if change.With == last.ID || change.ID == last.ID {
				c.together[last.ID] = append(c.together[last.ID], change)
			}
		}
	}
	return c.together[last.ID]
}

// withholding returns the change that has left the slot without a primary, as a restore does until the nodes have reported.
func (c *moveCauses) withholding(m move) *Change {
	if m.from != "" {
		return nil
	}
	return c.state.changes.find(m.slot.MovedBy)
}

// planning returns the slot's running change if it wants the move: the slot has reached its wanted primary, or left an unwanted node.
func (c *moveCauses) planning(m move) *Change {
	wanted := c.state.Wanted(m.number)
	hasLeftUnwanted := !slices.Contains(wanted, c.oldSlots[m.number][0])
	isWanted := c.reachesWanted(m) || hasLeftUnwanted
	if m.to == "" || !isWanted {
		return nil
	}
	return c.running(m.slot)
}

func (c *moveCauses) running(slot Slot) *Change {
	change := c.state.changes.find(slot.WantedBy)
	if change == nil || change.Status != api.ChangeRunning {
		return nil
	}
	return change
}

func (c *moveCauses) reachesWanted(m move) bool {
	return m.to != "" && c.state.want.row(m.number)[0] == m.slot.Primary
}

// returning returns the return of the wanted primary, if that gets back a slot which it had when it left.
func (c *moveCauses) returning(m move) *Change {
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
func (c *moveCauses) lastReturn(node api.NodeID) *Change {
	change, isKnown := c.returns[node]
	if !isKnown {
		change = c.state.changes.newest(func(change *Change) bool {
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
		was, is := c.before.slots.at(number), c.state.slots.at(number)
		if was.Epoch == is.Epoch {
			continue
		}
		if change := c.running(is); change != nil && !was.isAsWanted(c.state.want.row(number)) {
			return change.ID
		}
		for _, replica := range is.ISR {
			if _, wasInSync := was.holds(replica.Node); wasInSync {
				continue
			}
			if change := c.lastReturn(c.state.NodeAt(replica.Node).id()); change != nil && was.Updated <= change.Updated {
				return change.ID
			}
		}
	}
	return 0
}

// countsItself reports whether the command that has made a change has set its progress.
func (c *moveCauses) countsItself(id api.ChangeID) bool {
	change := c.state.changes.find(id)
	if change == nil || slices.Contains(c.incidental, change) {
		return false
	}
	return change.Progress.Total > 0 && slices.Contains(c.updated, id)
}

// incident describes an incidental change.
type incident struct {
	kind, actor, words, detail string
	node                       api.NodeID
}

// continuationOf is for a change that moves a slot on after a later change, such as a failover, has moved it.
func continuationOf(change *Change) incident {
	return incident{
		kind: api.ChangeKindHandover, node: change.Node, actor: change.Actor, words: change.cause() + ", continued",
		detail: fmt.Sprintf("moves of change %d that follow those of later changes", change.ID),
	}
}

// describe is for a move that no change has asked for.
func (c *moveCauses) describe(m move) incident {
	node := cmp.Or(m.from, m.to)
	was, is := c.before.Node(node), c.state.Node(node)
	switch kind := ownership.ProposalKind(m.slot.Kind); {
	case was != nil && is != nil && was.Session != is.Session:
		return incident{kind: api.ChangeKindRestart, node: node, actor: c.header.Actor, detail: "it has restarted before it counted as down"}
	case kind == ownership.Promote || kind == ownership.Compare || c.state.Lends() && is != nil && is.Away:
		return incident{kind: api.ChangeKindFailover, node: node, actor: c.header.Actor}
	default:
		return incident{kind: api.ChangeKindHandover, node: node, actor: "node " + string(node)}
	}
}

// incidentalChange returns a change with the description. Moves in a row share one, unless their cause is another restart.
func (c *moveCauses) incidentalChange(m move, described incident) *Change {
	fits := func(change *Change) bool {
		return m.allows(change) && change.Kind == described.kind && change.Node == described.node && change.Detail == described.detail
	}
	if i := slices.IndexFunc(c.incidental, fits); i >= 0 {
		return c.incidental[i]
	}
	change := c.state.changes.newest(func(change *Change) bool {
		return described.kind != api.ChangeKindRestart && c.header.Time-change.Finished < handoverPause && fits(change)
	})
	if change == nil {
		change = c.addIncidentalChange(described)
	}
	c.incidental = append(c.incidental, change)
	return change
}

// addIncidentalChange adds a change that neither the command's result nor If-Match knows of.
func (t *txn) addIncidentalChange(described incident) *Change {
	cause, result, incidental := t.cause, t.result.Change, t.state.changes.incidental
	change := t.addChange(described.kind, described.node, api.ChangeDone)
	change.Actor, change.Words, change.Detail = described.actor, described.words, described.detail
	t.cause, t.result.Change, t.state.changes.incidental = cause, result, incidental+1
	return change
}
