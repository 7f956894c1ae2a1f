package archiving

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/archiving/drill"
)

// drilledNode is the node as one drill sees it. It implements drill.Node.
type drilledNode struct {
	agent     *Agent
	differing sync.Map // has each api.Slot with a difference
}

// Serves implements drill.Node.
func (d *drilledNode) Serves(slot api.Slot) bool { return d.agent.Node.Owns(slot) }

// Keys implements drill.Node.
func (d *drilledNode) Keys(slot api.Slot) iter.Seq2[drill.Key, error] {
	return func(yield func(drill.Key, error) bool) {
		if d.agent.replaysKeys() {
			for state, err := range d.agent.Service.Keys(slot) {
				if !yield(drill.Key{Slot: slot, Name: string(state.Key), Written: state.Written}, err) {
					return
				}
			}
		}
		opened, problem := d.agent.Open()
		if problem != nil {
			yield(drill.Key{}, problem)
		}
		if problem != nil || opened.Alarms == nil {
			return
		}
		for key, err := range opened.Alarms.Store.KeysOf(slot) {
			if !yield(drill.Key{Slot: slot, Name: string(key)}, err) {
				return
			}
		}
	}
}

// WriteImage implements drill.Node.
func (d *drilledNode) WriteImage(ctx context.Context, slot api.Slot, key []byte, part archive.Part, to io.Writer) (archive.Position, error) {
	view, at, err := d.agent.liveImage(ctx, slot, key, part)
	if err != nil {
		return at, err
	}
	_, err = view.WriteTo(to)
	return at, errors.Join(err, view.Close())
}

// Flush implements drill.Node.
func (d *drilledNode) Flush(ctx context.Context, slot api.Slot) (archive.Position, error) {
	return d.agent.flush(ctx, slot)
}

// Differs implements drill.Node. It logs the first difference of each slot.
func (d *drilledNode) Differs(difference api.DrillDifference) {
	if _, isKnown := d.differing.LoadOrStore(difference.Slot, true); !isKnown {
		d.agent.Logger.Warn("the archive does not restore a key as the node has it, so its slot is uploaded again",
			"slot", difference.Slot, "key", api.Truncate(difference.Key), "reason", difference.Reason)
	}
}

// renewSlots has the slots with differences uploaded again. During the drill, that would keep it from comparing their other keys.
func (d *drilledNode) renewSlots() {
	for slot := range d.differing.Range {
		d.agent.renew(slot.(api.Slot), "a drill found a difference")
	}
}
