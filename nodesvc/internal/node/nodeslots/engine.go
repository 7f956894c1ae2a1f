package nodeslots

import (
	"context"
	"io"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// Engine replicates the slots of a node. *replication.Engine implements it.
type Engine interface {
	peer.Handler // receives messages from other nodes

	// ApplyConfigs applies slot configurations from the control plane; for each slot the newest one wins. With state
	// none they are derived from the ring.
	ApplyConfigs(api.SlotFeed)
	// Registered reports that the node has registered. From this cursor on, it may be a primary.
	Registered(api.SlotCursor)
	// EndGeneration discards what was decided before the given generation, and returns the configurations that the
	// store had adopted by then.
	EndGeneration(generation uint64) []api.SlotConfig

	// SlotStatus returns the node's role in a slot. Its channel Changed is closed when that changes.
	SlotStatus(api.Slot) replication.SlotStatus
	// WouldWriteAlone implements the method of Node.
	WouldWriteAlone(api.Slot) bool
	// Update, UpdateParts, Read, Hold and HoldIdle implement the methods of Node. If a problem is retryable, nothing was appended to the
	// log.
	Update(ctx context.Context, slot api.Slot, key []byte, propose func() ([]byte, error)) (any, error)
	UpdateParts(ctx context.Context, slot api.Slot, key []byte, records iter.Seq2[[]byte, error]) error
	Read(ctx context.Context, slot api.Slot, read func() error, local bool) error
	Hold(ctx context.Context, slot api.Slot, during func(context.Context)) error
	HoldIdle(ctx context.Context, slot api.Slot, during func(context.Context)) error
	// BeginHold is Hold as a value. BeginRead and DelayHandover implement the methods of Hold and Node.
	BeginHold(ctx context.Context, slot api.Slot) (held context.Context, end func(), err error)
	BeginRead(ctx context.Context, slot api.Slot) (confirm func(context.Context) error)
	DelayHandover(ctx context.Context, slot api.Slot) (*replication.HandoverDelay, error)
	// Holds reports whether ctx is one that Hold has passed on for the slot, and the hold has not ended.
	Holds(ctx context.Context, slot api.Slot) bool
	// IsHoldLost reports whether another store has been primary during that hold.
	IsHoldLost(ctx context.Context, slot api.Slot) bool
	// HoldForAlarm is Hold for an alarm that is sent. It returns false at once unless MaySendAlarms is true.
	HoldForAlarm(ctx context.Context, slot api.Slot, during func(context.Context)) bool
	// MaySendAlarms reports whether this node serves the slot, is not about to hand it over, and accepts updates for it.
	MaySendAlarms(api.Slot) bool
	// UpdateAlarms changes the alarms of the slot by a record of package alarms.
	UpdateAlarms(ctx context.Context, slot api.Slot, record []byte) (any, error)
	// HandOverAll hands over every slot that an in-sync replica can take. It returns when none is left or ctx ends.
	HandOverAll(ctx context.Context) error

	// Moves returns the progress that heartbeats report, Stats the values of metrics, and Slots what operators query.
	Moves() api.Moves
	Stats() replication.Stats
	Slots() []ownership.Holding
	// Digest returns the digest of the slot's state after record seq.
	Digest(slot api.Slot) (seq ownership.Seq, digest [32]byte, err error)
	// Backup writes the slot's state as of some moment during the call. It calls begin for the writer.
	Backup(ctx context.Context, slot api.Slot, begin func(api.Epoch, ownership.Seq) (io.Writer, error)) error
	// Restore replaces the slot's state on all replicas. Unless over is true, the slot must be empty.
	Restore(ctx context.Context, slot api.Slot, state io.Reader, over bool) error
	// RestoreAfter is Restore that first gives the service's part of the checked state to prepare.
	RestoreAfter(ctx context.Context, slot api.Slot, state io.Reader, over bool, prepare func(io.Reader) error) error
	// CheckRestore returns why Restore would refuse a state now, and changes nothing.
	CheckRestore(slot api.Slot, state io.Reader) error

	// Failed returns a channel that is closed when the node must stop. Err then returns the reason.
	Failed() <-chan struct{}
	Err() error
	Close() error
}

var _ Engine = (*replication.Engine)(nil)

// OpenEngine opens a replication.Engine.
func OpenEngine(config replication.Config) (Engine, error) {
	opened, err := replication.Open(config)
	if err != nil {
		return nil, err // not opened: a nil *Engine in the interface would not equal nil
	}
	return opened, nil
}
