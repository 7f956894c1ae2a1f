package slotstore

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// ErrAbsent says that there is no value for a key.
var ErrAbsent = errors.New("there is no such entry")

// Config configures a Store.
type Config struct {
	Dir    string       // created if need be; ignored in memory
	Memory bool         // the state is lost with the process
	FS     vfs.FS       // has Dir; nil: the operating system's, where writes wait while the disk is full
	Logger *slog.Logger // required
	Format Format
	// NewMender may be nil. A damaged file of Format.Owner then costs its whole slot.
	NewMender NewMender

	// Scratch says that the state is of no use after Close. The store then syncs nothing, and cannot be purged or verified.
	Scratch bool

	// TableSize: a change of at least as many bytes is written as a table, so that others need not wait. 0: 2 MiB. Not in memory.
	TableSize int
	// RestoreBatch is how many bytes RestoreAt collects before it writes them. 0: 1 MiB. From TableSize on, it writes about a third as
	// much to the disk, but takes longer.
	RestoreBatch int
}

// Format says what the user of a store keeps in it. Keys and values are the user's, but a key is not empty, and its first byte is
// neither 0x00 nor 0xff.
type Format struct {
	Layout   string           // version of the layout on disk
	Refused  map[string]error // layouts of earlier versions, with the errors of Open; for others it is ErrLayout
	Snapshot string           // the first bytes of a snapshot: what it is, and the version of its form

	HeaderSize       int // of the user's part of each slot's header, in bytes
	LocalSize        int // of Batch.Local, in bytes
	KeyMax, ValueMax int // largest key and value, in bytes
	// Valid reports whether a snapshot may have a value. Without a key it is the user's part of the header.
	Valid func(key, value []byte) bool

	// Owner returns the part of a key that says whose its value is, or nil. Values of one owner that a batch sets one after another go into
	// a file of their own, if they have BlobSizeMin bytes together, and at least 256 KiB: see WriteBlobs. Owner may be nil.
	Owner       func(key []byte) []byte
	BlobSizeMin int
}

// Store keeps the state of slots. Its methods can be called from several goroutines, but only one at a time may change a slot.
type Store interface {
	// Update stores what record seq changes in a slot, together with seq. It is not synced. If change returns an error, the store fails:
	// the state would differ from that of other replicas.
	Update(slot api.Slot, seq ownership.Seq, change func(Batch) error) error
	// Applied implements nodesvc.Durable.
	Applied(slot api.Slot) (seq ownership.Seq, err error)
	// Drop implements nodesvc.Service. The deletion is durable when it returns.
	Drop(slot api.Slot) error
	// Sync implements nodesvc.Durable.
	Sync() error

	// Slot returns a Reader of a slot as it is at each call.
	Slot(slot api.Slot) Reader
	// OpenView returns the state of a slot as it is now, with a Reader.
	OpenView(slot api.Slot) (View, error)
	// View implements nodesvc.Viewer.
	View(slot api.Slot) (replication.View, error)
	// Header returns the header of a slot; found is false if the slot is empty.
	Header(slot api.Slot) (header Header, found bool, err error)
	// Headers returns the headers of all slots that are not empty.
	Headers() (headers map[api.Slot]Header, err error)
	// Size implements nodesvc.Sizer. It adds up the entries of a small slot without reading their values. For other slots it takes what
	// Pebble estimates. That is in blocks, which several small slots may share.
	Size(slot api.Slot) uint64

	// Snapshot implements nodesvc.Service.
	Snapshot(slot api.Slot, w io.Writer) error
	// Check implements nodesvc.Checker.
	Check(slot api.Slot, r io.Reader) error
	// Restore implements nodesvc.Service.
	Restore(slot api.Slot, r io.Reader) error
	// RestoreAt implements nodesvc.Durable. If it fails, or the process crashes before it returns, the slot is empty.
	RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error

	// Deletions returns the slots of which values were deleted, in any order. The node purges them after some time, and then calls Purged.
	Deletions() []Deletion
	// Purge implements that method of nodesvc.Keyed. It rewrites the tables that have a part of the slot, and those files of large values
	// and of package blob that have a deleted one. It waits for the views and cursors that are open, of any slot. Concurrent calls share their work.
	//
	// The database's manifest may still name some deleted keys, without their values.
	Purge(ctx context.Context, slot api.Slot) error
	// Purged says that a slot was purged after Deletions returned it. If more was deleted meanwhile, the slot stays in the list.
	Purged(purged Deletion) error
	// Reclaim has the disk space of what was deleted freed within some time. Drop and RestoreAt call it themselves.
	Reclaim()
	// WriteBlobs lets the store keep large contents in files. ofRecord returns the log's file that ends with a record, or "". The node calls
	// WriteBlobs once it has opened the log.
	WriteBlobs(ofRecord func(api.Slot, ownership.Seq) (path string, size int))

	// ProbeSparingly makes a small durable write, and returns its error. It is for a store in a node's data directory, whose disk the node
	// tests itself. While the store has few other writes, most calls write nothing, and only report whether the store has failed.
	// A store whose writes wait for its own merges passes as long as those go on.
	ProbeSparingly(context.Context) error
	// VerifyFiles implements nodesvc.Verifier. The store fails if a file is damaged.
	VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error
	// Damage returns the directory in which repairs keep damaged files, which need not exist, and why Open has repaired or created the store,
	// if it has. The node reports that, and removes the directory when it has all slots whole.
	Damage() (kept string, cause error)
	// MendFiles reads all files of package blob, and mends those that are damaged, unless Open has done so. A slot that loses values by that
	// is partial. The node calls it after damage anywhere, before it opens the log, which may share these files.
	MendFiles() error
	// IsPartial reports whether damage has cost a slot some values. The slot must not be served before NoteDamage, Drop or RestoreAt.
	IsPartial(slot api.Slot) (isPartial bool, err error)
	// NoteDamage says that the node's log durably counts a slot as damaged. The node calls it at each start, until the slot is whole.
	NoteDamage(slot api.Slot) error

	// Err and Failed tell of the store's failure, as those of sticky.Error do.
	Err() error
	Failed() <-chan struct{}
	// Fail fails the store because its user cannot do something, such as decode a value. It returns an error that wraps
	// replication.ErrBroken.
	Fail(doing string, err error) error
	// Close closes the store. It does nothing if the store has failed: the next process that opens it recovers all durable writes.
	Close() error
	// CloseFailed closes a store that has failed, which Close does not. A process that continues without the store needs it to end the
	// database's goroutines. A node does not: it stops with its store.
	CloseFailed() error
}
