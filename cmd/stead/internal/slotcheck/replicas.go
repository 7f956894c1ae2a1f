package slotcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

// errOpen says that a slot was compared, and that another comparison may have another result.
var errOpen = fmt.Errorf("%w: the result is not final", slotclient.ErrAgain)

// openSlot is a slot without a final result. One goroutine at a time uses it.
type openSlot struct {
	last     api.SlotCheck
	repair   *api.SlotCheck // the comparison at which a repair has begun; nil: none has
	keep     api.NodeID     // for the next comparison
	differed []string       // files, at all comparisons
}

// Replicas has the replicas of slots compared. If keep names a node, its replicas are the sound ones.
func (c *Check) Replicas(ctx context.Context, slots []api.Slot, keep api.NodeID) error {
	if err := c.nodes.BeginWrites(); err != nil {
		return err
	}
	open := make(map[api.Slot]*openSlot, len(slots))
	for _, slot := range slots {
		open[slot] = &openSlot{last: api.SlotCheck{Slot: slot}, keep: keep}
	}
	asking, refuse := context.WithCancelCause(ctx) // a refusal interrupts no request, for each may be replacing a replica
	defer refuse(nil)
	done, places := 0, make(chan struct{}, parallel) // for all nodes together
	rounds := slotclient.Rounds{Slots: slices.Sorted(maps.Keys(open)), Patience: c.config.Wait}
	missing := c.nodes.AskPrimaries(asking, rounds, func(b *slotclient.Batch) error {
		pace.ForEach(asking, parallel, b.Slots, func(slot api.Slot) {
			places <- struct{}{}
			isFinal, err := c.compare(ctx, b.Node, open[slot])
			<-places
			if api.CodeOf(err) == api.CodeInvalid { // the node refuses to keep that replica
				refuse(err)
			}
			if isFinal {
				b.Done(slot)
				c.mu.Lock()
				defer c.mu.Unlock()
				c.add(open[slot])
				done++
				c.config.Progress("comparing replicas", done, len(open))
			}
		})
		return errOpen
	})
	if asking.Err() != nil {
		return context.Cause(asking)
	}
	for _, m := range missing {
		for _, slot := range m.Slots {
			if !errors.Is(m.Err, errOpen) {
				open[slot].last = incomplete(slot, m.Err)
			}
			c.add(open[slot])
		}
	}
	return nil
}

// compare has a slot's primary compare the replicas once. The slot's result has the error, too.
func (c *Check) compare(ctx context.Context, node ring.Node, s *openSlot) (isFinal bool, err error) {
	slot, result := s.last.Slot, api.SlotCheck{}
	path := fmt.Sprintf("/.stead/slots/%d/compare", slot)
	if s.keep != "" {
		path += "?keep=" + string(s.keep)
	}
	if err = c.post(ctx, node, path, &result); err != nil {
		result = incomplete(slot, err)
	}
	if result.Outcome == api.CheckRepairing && s.repair == nil {
		s.repair, s.keep = &result, "" // the operator's choice is about the states that were compared now
	}
	s.last, s.differed = result, append(s.differed, result.Differed...)
	return result.Outcome == api.CheckSame || result.Outcome == api.CheckDiffers || err != nil && !errors.Is(err, slotclient.ErrAgain), err
}

func incomplete(slot api.Slot, err error) api.SlotCheck {
	return api.SlotCheck{Slot: slot, Outcome: api.CheckIncomplete, Detail: err.Error()}
}

func (c *Check) add(s *openSlot) {
	c.report.Differed = append(c.report.Differed, s.differed...)
	switch {
	case s.last.Outcome == api.CheckSame && s.repair != nil:
		c.report.Repaired = append(c.report.Repaired, *s.repair)
	case s.last.Outcome == api.CheckSame:
		c.report.Same++
	case s.last.Outcome == api.CheckIncomplete && s.repair != nil:
		s.repair.Detail = s.last.Detail
		c.report.Open = append(c.report.Open, *s.repair)
	default:
		c.report.Open = append(c.report.Open, s.last)
	}
}
