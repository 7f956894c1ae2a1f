package keyfiles

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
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

// Keeper replicates the directories of a service's keys. It owns the goroutines that work in the background.
type Keeper struct {
	shared *shared
	roster *roster
	rounds chan struct{} // has one for each round in the background

	open  context.Context // ends with Close
	close context.CancelFunc
	// Abandon ends everything that waits for replicas. Close would otherwise wait until they are back.
	Abandon context.CancelFunc
	running sync.WaitGroup
	closed  sync.Once
}

// shared is what the work on every key uses.
type shared struct {
	config      Config
	node        *node.Node // nil before Start
	dirs        *keydir.Host
	audits      *audit.Queue
	tree        *dirwatch.Tree
	patient     context.Context // ends with Keeper.Abandon
	lastDeleted lastDeleted
	unfinished  gate.Unfinished
}

// Open returns a Keeper that watches the directories. The node is opened after that, and then Start is called.
func Open(config Config) (_ *Keeper, err error) {
	if config.RemovalClock == nil {
		config.RemovalClock = time.Now
	}
	k := &Keeper{shared: &shared{config: config}, rounds: make(chan struct{}, roundsMax)}
	k.roster = newRoster(k.shared)
	if err := errors.Join(os.MkdirAll(config.Pattern.root, 0o755), os.MkdirAll(config.Pattern.scratch(), 0o700)); err != nil {
		return nil, fmt.Errorf("cannot keep files in %s: %w", config.Pattern.root, err)
	}
	k.shared.audits = config.Auditor.For(audited{k.shared, k.roster})
	paths := config.Pattern.Paths(config.DataDir)
	k.shared.dirs, err = keydir.Open(localdirs.Config{
		Root: paths.Root, Aside: config.Aside, Store: config.Store, Audits: k.shared.audits, Warn: config.Warn,
		Scratch: config.Pattern.scratch(), Locate: paths.Locate, Logger: config.Logger,
	})
	if err != nil {
		return nil, err
	}
	k.shared.tree, err = dirwatch.New(dirwatch.Config{
		Root: config.Pattern.root, Handle: k.roster.handle, Skips: k.skips, Follows: func(string) bool { return false },
	})
	if err != nil {
		k.shared.dirs.Close()
		return nil, err
	}
	k.shared.tree.Drain()
	k.shared.patient, k.Abandon = context.WithCancel(context.Background())
	k.open, k.close = context.WithCancel(k.shared.patient)
	return k, nil
}

// Start begins to work in the background. The service gets no requests before it.
func (k *Keeper) Start(node *node.Node) {
	k.shared.node = node
	_ = safedir.RemoveAll(k.shared.config.Pattern.scratch()) // what a crash has left only takes room
	k.running.Go(k.watch)
	k.running.Go(func() { k.every(roundInterval, k.startRounds) })
	placer := &placer{shared: k.shared, roster: k.roster, open: k.open, epochs: make(map[api.Slot]api.Epoch)}
	k.running.Go(func() { k.every(placeInterval, placer.run) })
	k.running.Go(func() { k.every(localdirs.SweepInterval, k.sweep) })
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
		k.shared.tree.Stop()
		k.running.Wait()
		if k.shared.tree.Drain(); k.shared.node != nil {
			for _, key := range k.roster.useAll(func(*key) bool { return true }) {
				key.finish()
				key.release()
			}
		}
		k.Abandon()
		_ = k.shared.tree.Close() // nothing is lost by an error
		k.shared.dirs.Close()
	})
}

// Has implements sqlite.Files.
func (k *Keeper) Has(dir string) bool {
	return k.shared.config.Pattern.Covers(dir) || dir == k.shared.config.Pattern.scratch()
}

// Precede implements sqlite.Files. If files were only removed, they follow the rows, which may have referred to them.
func (k *Keeper) Precede(held context.Context, name []byte) error {
	k.shared.tree.Verify()
	key := k.roster.use(string(name))
	defer key.release()
	key.turn.Lock()
	defer key.turn.Unlock()
	if key.activity.pending().hasWrites {
		if err := key.serve(held); err != nil {
			return err
		}
	}
	return key.activity.checkWriters()
}

// Flush implements sqlite.Files.
func (k *Keeper) Flush(held context.Context, slot api.Slot) {
	k.shared.tree.Verify()
	for _, key := range k.roster.useAll(func(key *key) bool {
		return (key.activity.change.exists() || key.activity.isInRound) && key.dir.slot() == slot
	}) {
		key.turn.Lock()
		_ = key.serve(held) // a later round sets aside what remains
		key.turn.Unlock()
		key.release()
	}
}

// lasting returns a context with the values of a hold's that only Abandon ends: writes count even if the slot is about to move.
func (s *shared) lasting(held context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(held))
	stop := context.AfterFunc(s.patient, cancel)
	return ctx, func() { stop(); cancel() }
}

// Paths returns the part of a localdirs.Config that says where the directories and their stamps are.
func (p Pattern) Paths(dataDir string) localdirs.Config {
	return localdirs.Config{Root: filepath.Join(dataDir, stampsDir), Locate: func(key []byte) string { return p.path(string(key)) }}
}
