package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

// HasFullDisk reports whether this node serves a slot, and refuses its ordinary writes because the disk of a replica is nearly full.
func (n *Node) HasFullDisk(slot api.Slot) bool {
	opened := n.slots.opened.Load()
	return opened != nil && opened.checks != nil && opened.checks.engine.HasFullDisk(slot)
}

// withReserve lets the updates of a request that reads or deletes go on while a disk is nearly full.
func withReserve(ctx context.Context) context.Context {
	if c := requestContextFrom(ctx); c != nil && c.mayBorrow {
		return fulldisk.Borrowing(ctx)
	}
	return ctx
}

// isDiskFull reports whether the disk of the data directory is in its reserve.
func (c Config) isDiskFull() bool {
	_, isFull := roomIn(c.DataDir, c.DiskReserve)
	return isFull
}
