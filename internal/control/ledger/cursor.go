package ledger

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// cursor applies the steps of a block to its table, one after another.
type cursor struct {
	Point
	table *ring.Table
	moves []Move // of the last step; the next one overwrites them

	hasNext bool
	next    Point // of the next step
	reader
}

// cursor returns a cursor at the block's table.
func (b *block) cursor() *cursor {
	c := &cursor{Point: b.First, table: ring.NewTable("", b.Bits, b.Replicas), rest: b.Table}
	c.table.Nodes = make([]ring.Node, c.below(int(ring.NoNode)+1))
	for i := range c.table.Nodes {
		c.node(&c.table.Nodes[i])
	}
	c.indexes(c.table.Owners)
	if !c.isDamaged {
		c.rest = b.Steps.joined()
	}
	c.readPoint()
	return c
}

// advance applies the next step.
func (c *cursor) advance() {
	c.Point, c.moves = c.next, c.moves[:0]
	rows, hasNodes := c.flagged()
	var slot uint64
	for ; rows > 0 && !c.isDamaged; rows-- {
		distance, hasOwnChange := c.flagged()
		slot += distance
		c.readRow(slot, hasOwnChange)
	}
	if hasNodes {
		c.readNodes()
	}
	for i := range c.moves { // a step can add the node that gets a slot
		c.moves[i].To = primaryOf(c.table, c.moves[i].Slot)
	}
	c.readPoint()
}

// advanceWhile applies steps as long as their points are wanted.
func (c *cursor) advanceWhile(isWanted func(Point) bool) {
	for c.hasNext && isWanted(c.next) {
		c.advance()
	}
}

func (c *cursor) readPoint() {
	c.hasNext = c.rest != ""
	if !c.hasNext {
		return
	}
	c.next = c.Point
	c.next.Version.Number += c.number()
	c.next.Time += int64(c.number())
	c.next.Change += api.ChangeID(c.signed())
}

func (c *cursor) readRow(number uint64, hasOwnChange bool) {
	if number >= uint64(c.table.Bits.Slots()) {
		c.fail()
		return
	}
	slot := ring.Slot(number)
	move := Move{Point: c.Point, Slot: slot, From: primaryOf(c.table, slot)}
	if hasOwnChange {
		move.Change = api.ChangeID(c.number())
	}
	c.indexes(c.table.ReplicasOf(slot))
	c.moves = append(c.moves, move)
}

func (c *cursor) readNodes() {
	for range c.below(int(ring.NoNode) + 1) {
		index := c.below(int(ring.NoNode))
		for index >= len(c.table.Nodes) {
			c.table.Nodes = append(c.table.Nodes, ring.Node{})
		}
		c.node(&c.table.Nodes[index])
	}
}

// primaryOf returns the primary of a slot, "" if it has none.
func primaryOf(table *ring.Table, slot ring.Slot) api.NodeID {
	node, _ := table.Node(table.Primary(slot))
	return node.ID
}
