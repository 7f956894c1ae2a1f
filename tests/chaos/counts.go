package chaos

import (
	"maps"
	"sync"
)

// counts holds the tally of a running experiment.
type counts struct {
	mu        sync.Mutex
	tally     Tally
	cuts      int  // network cuts in progress
	disturbed bool // there was a cut in this second
	before    int  // acknowledged writes when this second began
}

func (c *counts) do(change func(*Tally)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.tally)
}

// cut records that a network cut begins (+1) or ends (-1).
func (c *counts) cut(by int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cuts += by
	c.disturbed = true
}

// endSecond ends a second. It counts only if there was no network cut in it.
func (c *counts) endSecond() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.disturbed && c.cuts == 0 {
		c.tally.Seconds++
		if c.tally.Acks > c.before {
			c.tally.Served++
		}
	}
	c.disturbed, c.before = c.cuts > 0, c.tally.Acks
}

// snapshot returns a copy of the tally.
func (c *counts) snapshot() Tally {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.tally
	now.Faults, now.Answers, now.Exits = maps.Clone(now.Faults), maps.Clone(now.Answers), maps.Clone(now.Exits)
	now.Operator = maps.Clone(now.Operator)
	return now
}
