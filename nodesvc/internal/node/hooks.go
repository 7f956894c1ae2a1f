package node

import (
	"context"
	"io"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// Hooks is what only Stead's own services tell the node. The sidecar sets most of it, because it has state of keys outside of its store, in
// files and processes. Each field may be empty.
type Hooks struct {
	// Kind is the kind of service. A cluster whose nodes are of another kind refuses the node. Empty means api.KindGo; the packages
	// kv and sidecar set their own.
	Kind api.Kind
	// ServiceDir is the directory in which the service keeps the files of the slots that it serves, if that is not DataDir. Its disk
	// has a reserve, too. With less space, other replicas serve the slots.
	ServiceDir string

	// OldData finds what the service has from before Stead.
	OldData membership.OldData
	// SlotWatcher learns which slots' state in the service is the cluster's.
	SlotWatcher nodeslots.Watcher

	// Files returns which files of the service are not replicated, for `stead doctor` and the console. It is called for each heartbeat,
	// and must not wait. It returns the same pointer until the report changes. Nil: the node reports nothing about files.
	Files func() *api.FileReport
	// AuditFiles compares the service's files of a slot with its replicated state, for `stead slots check`, and returns the paths of those
	// that differed. It may be nil.
	AuditFiles func(context.Context, api.Slot) (differed []string, err error)
	// Programs returns the numbers of the programs that the node runs for keys. It is called for each heartbeat, and must not wait. It
	// may be nil.
	Programs func() api.ProgramReport

	// AroundKeyChange is for a nodesvc.Keyed service that has state of keys outside of its store, as a sidecar has in files and processes. The
	// node calls it to copy to a key, or to delete one. It must keep the key's requests out, call change once with a context that holds
	// the slot (see Node.HoldSlot), and bring the rest in line with the store. isDeletion is false for a copy. Nil: the node calls change.
	AroundKeyChange func(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error
	// CheckCopy can refuse the image of another key, see nodesvc.Keyed, before a copy or a restore gives it to a key. It is not called if the
	// operator forces that, and may be nil.
	CheckCopy func(image io.Reader, key []byte) error
	// CreateKey gives a key its first state, for a service whose keys must be created: see keyops.Operations.Create. It may be nil.
	CreateKey func(ctx context.Context, key []byte) error
	// KeySettings is for a sidecar with a program for each key.
	KeySettings keyops.Settings

	// AroundRestore is called when an operator restores a slot from a backup, and must call restore once. It may be nil.
	AroundRestore func(ctx context.Context, slot api.Slot, restore func() error) error
	// BeforeRestore is called within that restore with the service's state in the backup, when it is checked and nothing is changed yet.
	// Its error ends the restore. It may be nil.
	BeforeRestore func(ctx context.Context, slot api.Slot, state io.Reader) error

	// EraseFiles is for such a service too. The node calls it for each erasure, whether or not it has the slot, when its store includes the
	// deletion. It returns nil when the files outside of the store have nothing of the key from before. May be nil.
	EraseFiles func(ctx context.Context, slot api.Slot, key []byte) error
	// PurgeFiles removes from these files what is left of state that the store no longer has. The node calls it with each purge. May be nil.
	PurgeFiles func(ctx context.Context) error
	// LongPurgeDelay takes the place of PurgeDelay for what the service deletes with slotstore.Batch.PurgeLater, unless the disk runs short.
	// 0: PurgeDelay applies to all deletions.
	LongPurgeDelay time.Duration
}
