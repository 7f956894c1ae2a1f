package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
)

// ReadSlot is [Node.Read] for a function that looks at a whole slot, such as one that lists its keys.
func (n *Node) ReadSlot(ctx context.Context, slot api.Slot, read func() error) error {
	opened, problem := n.slots.require()
	view := n.slots.view()
	switch {
	case problem != nil:
		return problem
	case view == nil:
		return noRing()
	case int(slot) >= view.Table.Bits.Slots():
		return api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	return opened.engine.Read(ctx, slot, read, false)
}
