package slotcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// openSlot is a slot without a final result. One goroutine at a time uses it.
type openSlot struct {
	last     api.SlotCheck
	repair   *api.SlotCheck // the comparison at which a repair has begun; nil: none has
	keep     api.NodeID     // for the next comparison
	differed []string       // files, at all comparisons
	isFinal  bool
	refusal  error // of the request to keep a replica
}

// Replicas has the replicas of slots compared. If keep names a node, its replicas are the sound ones.
func (c *Check) Replicas(ctx context.Context, slots []api.Slot, keep api.NodeID) error {
	if err := c.nodes.BeginWrites(); err != nil {
		return err
	}
	open := make([]*openSlot, len(slots))
	for i, slot := range slots {
		open[i] = &openSlot{last: api.SlotCheck{Slot: slot}, keep: keep}
	}
	done, lastResult := 0, time.Now()
	for len(open) > 0 {
		view := c.nodes.View()
		forEach(ctx, open, func(s *openSlot) {
			if c.compare(ctx, view, s); s.isFinal {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.add(s)
				done, lastResult = done+1, time.Now()
				c.config.Progress("comparing replicas", done, len(slots))
			}
		})
		if i := slices.IndexFunc(open, func(s *openSlot) bool { return s.refusal != nil }); i >= 0 {
			return open[i].refusal
		}
		open = slices.DeleteFunc(open, func(s *openSlot) bool { return s.isFinal })
		if len(open) == 0 || time.Since(lastResult) >= c.config.Wait {
			break
		}
		if err := c.nodes.Renew(ctx, view); err != nil {
			return err
		}
	}
	for _, s := range open {
		c.add(s)
	}
	return ctx.Err()
}

// compare has a slot's primary compare the replicas once.
func (c *Check) compare(ctx context.Context, view *ring.View, s *openSlot) {
	slot, result := s.last.Slot, api.SlotCheck{}
	path := fmt.Sprintf("/.stead/slots/%d/compare", slot)
	if s.keep != "" {
		path += "?keep=" + string(s.keep)
	}
	err := fmt.Errorf("%w: no node serves it", slotclient.ErrAgain)
	if node, held := view.Table.Node(view.Table.Primary(slot)); held && node.Status != ring.StatusDown {
		err = c.post(ctx, node, path, &result)
	}
	if api.CodeOf(err) == api.CodeInvalid {
		s.refusal = err
	}
	if err != nil {
		result = api.SlotCheck{Slot: slot, Outcome: api.CheckIncomplete, Detail: err.Error()}
	}
	if result.Outcome == api.CheckRepairing && s.repair == nil {
		s.repair, s.keep = &result, "" // the operator's choice is about the states that were compared now
	}
	s.last, s.differed = result, append(s.differed, result.Differed...)
	s.isFinal = result.Outcome == api.CheckSame || result.Outcome == api.CheckDiffers || err != nil && !errors.Is(err, slotclient.ErrAgain)
}

func (c *Check) add(s *openSlot) {
	c.report.Differed = append(c.report.Differed, s.differed...)
	if s.last.Outcome == api.CheckSame && !s.last.Audited {
		c.report.Unaudited++
	}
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
