package nodesvc

import "github.com/stead-io/stead/nodesvc/internal/replication"

// Service holds the state of slots. The node calls it on every replica; a service need not import more than this
// package:
//
//	type Service interface {
//		// Apply carries out a record and returns the result of the Update that wrote it.
//		Apply(slot api.Slot, record []byte) (any, error)
//		// Snapshot writes the state of a slot.
//		Snapshot(slot api.Slot, w io.Writer) error
//		// Restore replaces the state of a slot with one that Snapshot wrote. If it fails, the slot must be left empty.
//		Restore(slot api.Slot, r io.Reader) error
//		// Drop deletes the state of a slot, if there is any.
//		Drop(slot api.Slot) error
//	}
//
// Apply must depend only on the slot's state and the record, not on the clock, random numbers or the order of a map:
// each replica applies the same records in the same order, and must arrive at the same state. Equal states must have
// equal snapshots, byte for byte.
//
// The node makes one call at a time for a slot, but calls for different slots run concurrently. Requests read the
// state concurrently with all of them, so the service must protect it.
//
// An error of Apply is returned by the Update that wrote the record. One that wraps [ErrBroken] stops the node.
type Service = replication.Service

// Durable is a [Service] that keeps its state on disk itself, together with the number of the last record it applied:
//
//	type Durable interface {
//		Service
//		// ApplyAt replaces Apply. It stores seq in the same atomic write as the change, which need not be synced.
//		ApplyAt(slot api.Slot, seq ownership.Seq, record []byte) (any, error)
//		// RestoreAt replaces Restore. The state is the one after record seq, and must be durable on return.
//		RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error
//		// Applied returns the stored seq, or 0. After a restart, the node applies the records that follow it.
//		Applied(slot api.Slot) (ownership.Seq, error)
//		// Sync makes everything durable that has been applied. The node may then delete the records.
//		Sync() error
//	}
//
// For any other Service the node saves snapshots. After a restart it restores the last one and applies the records
// that followed.
type Durable = replication.Durable

// Viewer is a [Service] that can show the state of a slot at one moment while the slot keeps changing:
//
//	type Viewer interface {
//		View(slot api.Slot) (nodesvc.View, error)
//	}
//
// Without it, a large slot accepts no writes while it is copied.
type Viewer = replication.Viewer

// View is the state of a slot at one moment. WriteTo writes what Snapshot would have written then; Close releases the
// view.
type View = replication.View

// Checker is a [Service] that can check whether data is the state of a slot, without storing it:
//
//	type Checker interface {
//		Check(slot api.Slot, r io.Reader) error
//	}
//
// The node calls Check before it replaces a state with data from an operator (stead restore). Without it, data that
// Restore rejects leaves the slot empty.
type Checker = replication.Checker

// Sizer is a [Service] that knows about how many bytes Snapshot would write, without reading the whole state:
//
//	type Sizer interface {
//		Size(slot api.Slot) uint64
//	}
//
// The node uses it to estimate how long moves take, and to keep no log that is larger than the state. Without it, the node goes
// by the last snapshot and by the slot's log.
type Sizer = replication.Sizer

// Preparer is a [Service] that may need time before it can serve a slot whose state it has, for example to write large files:
//
//	type Preparer interface {
//		IsPrepared(slot api.Slot) bool
//	}
//
// While it returns false, the slot is not moved to this node, unless the node that serves it stops or has failed. IsPrepared must return
// quickly and not call the node.
type Preparer = replication.Preparer

// Rehearser is a [Service] behind hooks that can say why a slot should not be moved, before any request has to wait
// for the move.
type Rehearser = replication.DryRunner

// ErrBroken is wrapped by an error of a [Service] whose state can no longer be trusted, for example because its disk
// has failed. The node then stops, and recovers from its disk when the process is started again.
var ErrBroken = replication.ErrBroken
