package slotclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
)

// nodesAtOnce is how many primaries are asked at a time. It limits the memory that their responses take.
const nodesAtOnce = 32

var errLeftOut = fmt.Errorf("%w: the node does not serve the slot now", ErrAgain)

// Rounds says for which slots AskPrimaries asks, and for how long.
type Rounds struct {
	Slots []api.Slot
	// Patience is how long after the last answer, or after the first round, another round may begin. With 0 there is one round.
	Patience time.Duration
	// AllAtOnce lifts the limit of nodesAtOnce, for requests that take long and have small responses.
	AllAtOnce bool
	// EvenIfDown also asks primaries that are down. One that has only lost the control plane still responds.
	EvenIfDown bool
	// Progress, if not nil, gets the number of answered slots after each round.
	Progress func(answered int)
}

// Missing is a group of slots that have no answer for the same reason.
type Missing struct {
	Slots []api.Slot // in order
	Node  api.NodeID // their primary in the last attempt; empty: they had none
	Err   error      // of that attempt. It wraps ErrAgain if a later one may succeed
}

// AllSlots returns the slots of the ring.
func (c *Client) AllSlots() []api.Slot {
	slots := make([]api.Slot, c.View().Table.Bits.Slots())
	for i := range slots {
		slots[i] = api.Slot(i)
	}
	return slots
}

// AskPrimaries gets an answer for each of some slots. It returns the slots that have none, in the order of each group's first slot.
//
// A round groups the slots by their primary, and calls ask for each primary that is not down, concurrently. A slot is answered only if ask
// calls Batch.Done for it, and is never asked for after that. The error of ask applies to the slots for which it has called neither Done nor Fail.
//
// After a pause, the next round uses the current ring. It has the slots that were left out, had no primary that could be asked, or have failed
// with ErrAgain. The rounds end when there are no such slots, when ctx ends, or after Rounds.Patience. Patience interrupts no request.
func (c *Client) AskPrimaries(ctx context.Context, rounds Rounds, ask func(*Batch) error) []Missing {
	limit := nodesAtOnce
	if rounds.AllAtOnce {
		limit = len(rounds.Slots)
	}
	var t tally
	for slots := rounds.Slots; ; {
		view := c.View()
		batches := byPrimary(view.Table, slots, rounds.EvenIfDown)
		pace.ForEach(ctx, limit, batches, func(b *Batch) {
			if b.err == nil {
				b.err = cmp.Or(ask(b), errLeftOut)
			} else if b.Node.ID != "" {
				c.await(b.Node.ID, b.Node.Address)() // the rounds wait for a node that is down
			}
		})
		slots = t.add(batches, context.Cause(ctx))
		if rounds.Progress != nil {
			rounds.Progress(t.answered)
		}
		if len(slots) > 0 && time.Since(t.advanced) < rounds.Patience {
			_ = c.Renew(ctx, view) // without the control plane, the old ring may still be right
			if ctx.Err() == nil {
				continue
			}
		}
		return t.missing()
	}
}

// Batch is the part of a round that goes to one node. Its methods can be called from several goroutines. They ignore other slots than its own.
type Batch struct {
	Node  ring.Node
	Slots []api.Slot // in the order of Rounds.Slots
	err   error      // of the node as a whole

	mu          sync.Mutex
	open        map[api.Slot]error // the slots without an answer, each with its own error or nil
	hasAdvanced bool
}

// byPrimary groups slots. A batch that cannot be sent has an error.
func byPrimary(table *ring.Table, slots []api.Slot, evenIfDown bool) (batches []*Batch) {
	byIndex := make(map[ring.NodeIndex]*Batch)
	for _, slot := range slots {
		index := table.Primary(slot)
		b := byIndex[index]
		if b == nil {
			node, _ := table.Node(index)
			b = &Batch{Node: node, err: checkUp(node, evenIfDown), open: make(map[api.Slot]error)}
			byIndex[index], batches = b, append(batches, b)
		}
		b.Slots, b.open[slot] = append(b.Slots, slot), nil
	}
	return batches
}

// Done says that slots are answered.
func (b *Batch) Done(slots ...api.Slot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := len(b.open)
	for _, slot := range slots {
		delete(b.open, slot)
	}
	b.hasAdvanced = b.hasAdvanced || len(b.open) < before
}

// Fail says why slots are not answered. They are asked for again if the error wraps ErrAgain.
func (b *Batch) Fail(err error, slots ...api.Slot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, slot := range slots {
		if _, isOpen := b.open[slot]; isOpen {
			b.open[slot] = err
		}
	}
}

// Advance renews the patience as an answer does, for example when a part of one has arrived.
func (b *Batch) Advance() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hasAdvanced = true
}

// notAsked is the error of slots whose primary is absent or down. It wraps ErrAgain and a problem.
type notAsked struct {
	reason  string // without the name of the node
	problem *api.Problem
}

func (e notAsked) Error() string   { return e.problem.Detail }
func (e notAsked) Unwrap() []error { return []error{ErrAgain, e.problem} }

func checkUp(primary ring.Node, evenIfDown bool) error {
	switch {
	case primary.ID == "":
		return notAsked{"no node serves the slot", api.NewProblem(api.CodeSlotUnassigned, "no node serves the slot")}
	case primary.Status == ring.StatusDown && !evenIfDown:
		return notAsked{"the node is down", api.NewProblem(api.CodeOwnerDown, "node %s is down", primary.ID)}
	}
	return nil
}

// tally is the result of the rounds so far.
type tally struct {
	answered int
	failed   map[api.Slot]Missing // without Slots
	advanced time.Time            // the end of the first round, or of the last one with an answer
}

// add counts a round, and returns the slots for the next one. interrupted is the error of batches that were not begun.
func (t *tally) add(batches []*Batch, interrupted error) (again []api.Slot) {
	if t.failed == nil {
		t.failed, t.advanced = make(map[api.Slot]Missing), time.Now()
	}
	for _, b := range batches {
		if b.hasAdvanced {
			t.advanced = time.Now()
		}
		for _, slot := range b.Slots {
			err, isOpen := b.open[slot]
			if !isOpen {
				delete(t.failed, slot)
				t.answered++
				continue
			}
			err = cmp.Or(err, b.err, interrupted)
			if t.failed[slot] = (Missing{Node: b.Node.ID, Err: err}); errors.Is(err, ErrAgain) {
				again = append(again, slot)
			}
		}
	}
	return again
}

func (t *tally) missing() (groups []Missing) {
	places := make(map[[2]string]int)
	for _, slot := range slices.Sorted(maps.Keys(t.failed)) {
		failed := t.failed[slot]
		reason := [2]string{string(failed.Node), failed.Err.Error()}
		if _, isKnown := places[reason]; !isKnown {
			places[reason], groups = len(groups), append(groups, failed)
		}
		group := &groups[places[reason]]
		group.Slots = append(group.Slots, slot)
	}
	return groups
}
