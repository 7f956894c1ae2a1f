package controlplane

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// marksInterval is the least time between two entries in the log with marks. Nodes report a new one with every beat while clients
// write.
const marksInterval = 500 * time.Millisecond

// newMarks are the marks that nodes have reported to the leader, and that are not in the log yet.
type newMarks struct {
	mu       sync.Mutex
	byNode   map[api.NodeID]ringstate.NodeMark
	proposed time.Time
}

// add remembers a mark, unless the node's session has reported a higher one.
func (n *newMarks) add(mark ringstate.NodeMark) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byNode == nil {
		n.byNode = make(map[api.NodeID]ringstate.NodeMark)
	}
	if known := n.byNode[mark.Node]; known.Session != mark.Session || known.Mark < mark.Mark {
		n.byNode[mark.Node] = mark
	}
}

// due returns the marks that a state lacks, and forgets the others. It returns none for an interval after it has returned some.
func (n *newMarks) due(state *fsm.State, now time.Time, interval time.Duration) []ringstate.NodeMark {
	n.mu.Lock()
	defer n.mu.Unlock()
	if interval > 0 && now.Sub(n.proposed) < interval {
		return nil
	}
	maps.DeleteFunc(n.byNode, func(id api.NodeID, mark ringstate.NodeMark) bool {
		node := state.Nodes.Get(id)
		return node == nil || node.Session != mark.Session || node.Mark >= mark.Mark
	})
	if len(n.byNode) > 0 {
		n.proposed = now
	}
	return slices.Collect(maps.Values(n.byNode))
}

// noteMark remembers the mark in a node's beat, if it is new.
func (b *beats) noteMark(node *ringstate.Node, beat api.Beat) {
	leader := b.local.leading.Load()
	if leader != nil && beat.Mark > node.Mark && beat.Mark <= api.MarkMax && b.local.State().ChecksDisks() {
		leader.marks.add(ringstate.NodeMark{Node: node.Registration.ID, Session: beat.Session, Mark: beat.Mark})
	}
}

// recordMarks puts the new marks into the log, unless it has done so within an interval.
func (p *proposer) recordMarks(ctx context.Context, reported *newMarks, now time.Time, interval time.Duration) {
	if marks := reported.due(p.local.State(), now, interval); len(marks) > 0 {
		p.proposeTask(ctx, ringstate.Marks{Marks: marks})
	}
}

// recordMarksBefore puts the new marks into the log at once if the command is a registration, which is compared with them.
func (p *proposer) recordMarksBefore(ctx context.Context, command fsm.Command) {
	register, ok := command.(ringstate.Register)
	if leader := p.local.leading.Load(); ok && leader != nil && register.Registration.Mark != 0 {
		p.recordMarks(ctx, &leader.marks, time.Now(), 0)
	}
}
