package keyfiles

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// stampsDir is a subdirectory of the sidecar's data directory, see localdirs.Config.Root.
const stampsDir = "files.stamps"

const (
	// awakeMax is how many directories stay open without requests, unless they would take more than 1/descriptorShare of the descriptors.
	awakeMax        = 1000
	descriptorShare = 16
	// roundsMax is how many rounds run in the background.
	roundsMax = 16
)

// Config configures a Keeper.
type Config struct {
	Pattern Pattern
	Store   *keystate.Store // the node's Service
	Auditor *audit.Auditor
	DataDir string // the sidecar's; absolute
	Aside   string // directory for files whose bytes the replicas do not have
	// Warn tells the operator of a file whose bytes are not replicated. Resolve ends such a warning about a path that has stayed in its place.
	Warn    func(api.FileWarning)
	Resolve func(path string)
	Logger  *slog.Logger
	// RemovalClock returns the time by which stray removals age, see removals.go. Nil: time.Now.
	RemovalClock func() time.Time
}

// Keeper replicates the directories of a service's keys.
type Keeper struct {
	config      Config
	node        *node.Node // nil before Start
	dirs        *keydir.Host
	audits      *audit.Queue
	tree        *dirwatch.Tree
	awakeMax    int
	lastDeleted lastDeleted
	crossWrites *crosswrites.Tracker
	rounds      chan struct{} // has one for each round in the background

	open    context.Context // ends with Close
	close   context.CancelFunc
	patient context.Context // ends with Abandon
	// Abandon ends everything that waits for replicas. Close would otherwise wait until they are back.
	Abandon context.CancelFunc
	running sync.WaitGroup
	closed  sync.Once

	unstored []string // keys that had files at the start, see OldDirectory

	// Only placeSlots uses these.
	placedEpochs map[api.Slot]api.Epoch // in which slots were placed
	placedRoots  uint64                 // rootsLost then

	// mu also guards the fields of keys and visits that say so. Events are handled with the tree's lock, so no method of the tree is
	// called with this one.
	mu   sync.Mutex
	keys map[string]*key // that are in use, changed or awake
	// placed has the keys whose directories differ from a version in the store only by what the service has done under the watch.
	placed    map[string]uint64
	found     map[string]bool // keys that had files when the watch began, and were not looked at yet
	awake     int             // keys whose directories are open
	rootsLost uint64
	// What responses of other keys wait for, see others.go.
	clock         uint64            // counts the files that were closed
	lastUnclaimed uint64            // the clock of the last one that no unsafe request of its key explains
	withClosed    map[*key]struct{} // keys with such files that are not replicated yet
	// The times of the present series of stray removals, see removals.go.
	firstRemoved, lastRemoved time.Time
}

// Open returns a Keeper that watches the directories. The node is opened after that, and then Start is called.
func Open(config Config) (_ *Keeper, err error) {
	if config.RemovalClock == nil {
		config.RemovalClock = time.Now
	}
	k := &Keeper{
		config: config, awakeMax: awakeLimit(), rounds: make(chan struct{}, roundsMax), placedEpochs: make(map[api.Slot]api.Epoch),
		keys: make(map[string]*key), placed: make(map[string]uint64), found: make(map[string]bool),
		withClosed: make(map[*key]struct{}), crossWrites: crosswrites.NewTracker(),
	}
	if err := errors.Join(os.MkdirAll(config.Pattern.root, 0o755), os.MkdirAll(config.Pattern.scratch(), 0o700)); err != nil {
		return nil, fmt.Errorf("cannot keep files in %s: %w", config.Pattern.root, err)
	}
	k.audits = config.Auditor.For(audited{k})
	paths := config.Pattern.Paths(config.DataDir)
	k.dirs, err = keydir.Open(localdirs.Config{
		Root: paths.Root, Aside: config.Aside, Store: config.Store, Audits: k.audits, Warn: config.Warn,
		Scratch: config.Pattern.scratch(), Locate: paths.Locate, Logger: config.Logger,
	})
	if err != nil {
		return nil, err
	}
	k.tree, err = dirwatch.New(dirwatch.Config{
		Root: config.Pattern.root, Handle: k.handleEvent, Skips: k.skips, Follows: func(string) bool { return false },
	})
	if err != nil {
		k.dirs.Close()
		return nil, err
	}
	k.tree.Drain()
	k.unstored = slices.Collect(maps.Keys(k.found))
	k.patient, k.Abandon = context.WithCancel(context.Background())
	k.open, k.close = context.WithCancel(k.patient)
	return k, nil
}

// Start begins to work in the background. The service gets no requests before it.
func (k *Keeper) Start(node *node.Node) {
	k.node = node
	_ = safedir.RemoveAll(k.config.Pattern.scratch()) // what a crash has left only takes room
	k.running.Go(k.watch)
	k.running.Go(func() { k.every(roundInterval, k.startRounds) })
	k.running.Go(func() { k.every(placeInterval, k.placeSlots) })
	k.running.Go(func() { k.every(localdirs.SweepInterval, k.sweep) })
	k.running.Go(func() { k.every(expiryInterval, func() { k.Expire(time.Now()) }) })
}

// every calls do at intervals, until Close.
func (k *Keeper) every(interval time.Duration, do func()) {
	tick := pace.NewTicker(interval)
	defer tick.Stop()
	for k.open.Err() == nil {
		select {
		case <-k.open.Done():
		case <-tick.C:
			do()
		}
	}
}

// Close ends the work. Requests have ended by then. What the service has written last is replicated or set aside.
func (k *Keeper) Close() {
	k.closed.Do(func() {
		k.close()
		k.tree.Stop()
		k.running.Wait()
		k.tree.Drain()
		if k.node != nil {
			for _, key := range k.useKeys(func(*key) bool { return true }) {
				key.finish()
				key.release()
			}
		}
		k.Abandon()
		_ = k.tree.Close() // nothing is lost by an error
		k.dirs.Close()
	})
}

// Has implements sqlite.Files.
func (k *Keeper) Has(dir string) bool {
	return k.config.Pattern.Covers(dir) || dir == k.config.Pattern.scratch()
}

// Precede implements sqlite.Files. If files were only removed, they follow the rows, which may have referred to them.
func (k *Keeper) Precede(held context.Context, name []byte) error {
	k.tree.Verify()
	key := k.useKey(string(name))
	defer key.release()
	key.turn.Lock()
	defer key.turn.Unlock()
	if key.pending().hasWrites {
		if err := key.serve(held); err != nil {
			return err
		}
	}
	return key.checkWriters()
}

// Flush implements sqlite.Files.
func (k *Keeper) Flush(held context.Context, slot api.Slot) {
	k.tree.Verify()
	for _, key := range k.useKeys(func(key *key) bool {
		return (key.change.exists() || key.isInRound) && key.slot() == slot
	}) {
		key.turn.Lock()
		_ = key.serve(held) // a later round sets aside what remains
		key.turn.Unlock()
		key.release()
	}
}

// lasting returns a context with the values of a hold's that only Abandon ends: writes count even if the slot is about to move.
func (k *Keeper) lasting(held context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(held))
	stop := context.AfterFunc(k.patient, cancel)
	return ctx, func() { stop(); cancel() }
}

// Paths returns the part of a localdirs.Config that says where the directories and their stamps are.
func (p Pattern) Paths(dataDir string) localdirs.Config {
	return localdirs.Config{Root: filepath.Join(dataDir, stampsDir), Locate: func(key []byte) string { return p.path(string(key)) }}
}
