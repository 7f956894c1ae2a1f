package replication

import (
	"errors"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Service holds the state of a node's slots. The engine calls it from several goroutines: calls for different slots may
// overlap, calls for one slot do not, except for Snapshot of a Viewer. Requests read the state at the same time, so a service
// has to guard it.
type Service interface {
	// Apply changes the slot's state as a record says. It is called once for each record, in the same order on every
	// replica, after the record is committed. What it does must depend on nothing but the state and the record. The Update
	// that made the record returns what Apply returned on that replica, including an error, unless that wraps ErrBroken.
	Apply(slot api.Slot, record []byte) (any, error)
	// Snapshot writes the slot's state. Apply is not called for the slot in the meantime. Replicas with the same state must
	// write the same bytes.
	Snapshot(slot api.Slot, w io.Writer) error
	// Restore replaces the slot's state by one that Snapshot wrote. It may be called instead of Drop. If it fails, it must
	// leave the slot without state, as Drop does.
	Restore(slot api.Slot, r io.Reader) error
	// Drop deletes the slot's state. It does nothing if there is none.
	Drop(slot api.Slot) error
}

// Durable is a Service that keeps its state on disk. For other services the engine saves snapshots. When the node starts, it
// restores the last one and applies the records that follow.
type Durable interface {
	Service
	// ApplyAt is called instead of Apply. The service must store seq together with what the record changes, in one atomic
	// write, which need not be synced.
	ApplyAt(slot api.Slot, seq ownership.Seq, record []byte) (any, error)
	// RestoreAt is called instead of Restore, with the state after record seq. The state must be on disk when it returns.
	RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error
	// Applied returns the seq that is stored with the slot's state, 0 if there is none. Later records are applied again.
	Applied(slot api.Slot) (ownership.Seq, error)
	// Sync returns when all that was applied is on disk. Then the engine may delete those records.
	Sync() error
}

// Viewer is a Service that can show a slot's state as it is at one moment while it continues to change. Without View a slot
// takes no writes while its state is written to a temporary file to be copied, which takes long if it is large.
type Viewer interface {
	// View returns the state as it is now: its WriteTo writes what Snapshot would write now.
	View(slot api.Slot) (View, error)
}

// View is a slot's state at one moment.
type View interface {
	io.WriterTo
	io.Closer
}

// Checker is a Service that can check in advance whether Restore would accept a state. Without Check, a backup that Restore
// refuses leaves the slot empty on all replicas.
type Checker interface {
	// Check reads all of r, and returns the error that Restore would return. It must change nothing, and may be called at any
	// time.
	Check(slot api.Slot, r io.Reader) error
}

// Sizer is a Service that knows about how large the state of a slot is. Without Size, the node goes by the last snapshot and by
// the slot's log. It uses the size to estimate how long moves take, and to keep no log
// that is larger than the state.
type Sizer interface {
	// Size returns about how many bytes Snapshot would write. It should not read the whole state.
	Size(slot api.Slot) uint64
}

// Preparer is a Service that may need time before it can serve a slot whose state it has, for example to write large files. A slot is
// not handed to a replica before that, unless the primary's node stops. If the primary fails, the slot does not wait.
type Preparer interface {
	// IsPrepared reports whether the service can serve the slot at once. It must return quickly, and not call the node.
	IsPrepared(slot api.Slot) bool
}

// DryRunner is a Service without a log (Config.WithoutLog) that can check in advance whether a slot can be copied. Requests of the
// slot wait while it is copied, so a copy that fails would delay them for nothing.
type DryRunner interface {
	// Rehearse makes a snapshot and discards it, while the slot is served. If it returns an error, the slot is not moved.
	Rehearse(slot api.Slot) error
}

// ErrBroken is wrapped by errors of a Service whose state can no longer be trusted. The node then stops.
var ErrBroken = errors.New("the service's state is broken")
