package balance

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api/ring"
)

// Ring is what a round works on.
type Ring struct {
	Rows     []ring.NodeIndex // the wanted replicas, as in ring.Table.Owners; Even changes them
	Replicas int
	// Nodes may give and take slots. The slots of other primaries stay, and their load does not count.
	Nodes []Node
	Fixed map[ring.Slot]bool // slots that keep their primaries, and whose load counts

	Slots []SlotLoad
	// Measured is for how long the loads were counted, which tells how exact they are. 0: they are exact.
	Measured time.Duration
}

// Node is a node of a Ring.
type Node struct {
	Index  ring.NodeIndex
	Weight int
	Zone   string // a node without one has its own
	Disk   Disk
	// TakesNothing says that the node may only lose load and replicas.
	TakesNothing bool
}

// Round is what Even has found and done.
type Round struct {
	// Busiest is the node that was furthest above its goal: its share of the load, or its busiest slot if that is more. Before and After
	// are the highest load of a node relative to its goal.
	Busiest       ring.NodeIndex
	Before, After float64
	Filling       []ring.NodeIndex // the nodes that give replicas away because their disks are filling

	Switched    int // slots of which a follower becomes the primary
	Copied      int // slots that get a replica on another node
	CopiedBytes uint64
}

// Changes reports whether the round has changed a row.
func (r Round) Changes() bool { return r.Switched+r.Copied > 0 }

// Even changes the rows. It relieves disks first, then spreads the heavy slots, and then fills the nodes up with light ones.
func (r Ring) Even() Round {
	p := newPlacing(r)
	busiest, before := p.peak()
	if busiest == nil {
		return Round{Busiest: ring.NoNode}
	}
	p.round.Busiest, p.round.Before, p.round.After = busiest.Index, before, before
	p.relieveDisks()
	if !slices.ContainsFunc(p.nodes, (*node).isOverloaded) {
		return p.round
	}
	rows, round := slices.Clone(r.Rows), p.round
	p.shed(heavyShare)
	p.shed(0)
	if _, p.round.After = p.peak(); !p.isWorthIt() {
		copy(r.Rows, rows)
		return round
	}
	return p.round
}

// Zones returns over how many zones a row is spread. zoneOf returns "" for a node that has its own.
func Zones(row []ring.NodeIndex, zoneOf func(ring.NodeIndex) string) (count int) {
	for i, index := range row {
		if index == ring.NoNode {
			continue
		}
		zone := zoneOf(index)
		if zone == "" || !slices.ContainsFunc(row[:i], func(other ring.NodeIndex) bool { return other != ring.NoNode && zoneOf(other) == zone }) {
			count++
		}
	}
	return count
}

// MakePrimary moves the node at a place of a row to the front.
func MakePrimary(row []ring.NodeIndex, place int) {
	primary := row[place]
	copy(row[1:], row[:place])
	row[0] = primary
}
