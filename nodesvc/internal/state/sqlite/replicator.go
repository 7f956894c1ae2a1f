package sqlite

import (
	"container/list"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// ledgerName is the file of the ledger in the sidecar's data directory. The service may have its own directory there, by any usual name.
const ledgerName = "sqlite.ledger"

// Node is the part of a node.Node that a Replicator uses.
type Node interface {
	HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error
	BeforeHandover(ctx context.Context, key []byte, do func(context.Context)) error
	UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error
	Read(ctx context.Context, key []byte, read func() error) error
	Epoch(api.Slot) (epoch api.Epoch, serves bool)
	Slots() []nodesvc.SlotInfo
	View() *ring.View
}

// Files are the other files of keys, to which rows may refer. The contexts belong to holds of the slots.
type Files interface {
	// Has reports whether a directory has such files. The Replicator leaves it alone.
	Has(dir string) bool
	// Precede replicates what was written to a key's files. It is called before a change of the key's databases is sent. After
	// outcome_unknown the files wait for the replicas, and so does the change. After another error the change is undone.
	Precede(ctx context.Context, key []byte) error
	// Flush replicates the last changes of a slot's files, before its handover.
	Flush(ctx context.Context, slot api.Slot)
}

type noFiles struct{}

func (noFiles) Has(string) bool                       { return false }
func (noFiles) Precede(context.Context, []byte) error { return nil }
func (noFiles) Flush(context.Context, api.Slot)       {}

// Config configures a Replicator.
type Config struct {
	Pattern  dbpath.Pattern
	Local    dbpath.Local
	Files    Files           // nil: there are none
	Store    *keystate.Store // the node's Service
	Auditor  *audit.Auditor
	DataDir  string // the sidecar's; it is left out if it is in the service's directory
	StoreDir string // the directory of Store. No sidecar with this store has written a file that is older
	Aside    string // directory for files whose bytes the replicas do not have
	// Warn tells the operator of a file whose bytes are not replicated. It is called often, and must not wait.
	Warn func(api.FileWarning)
	// Resolve says that the writes in a file are replicated by now, of which Warn was told while the file stayed in its place.
	Resolve func(path string)
	// Offer calls Adopt on the node that serves a key, and returns its error. If that node cannot be reached, the error is retryable.
	Offer func(context.Context, Offer) error
	// HasJoined reports whether the node has registered, and the cluster waits for none of its old files.
	HasJoined func() bool
	Logger    *slog.Logger
}

// Replicator replicates the databases of a service.
type Replicator struct {
	config  Config
	node    Node
	logger  *slog.Logger
	warner  warner
	stats   counters
	matcher dbpath.Matcher
	tree    *dirwatch.Tree
	ledger  *ledger.Ledger
	aside   asideDirectory
	audits  *audit.Queue

	crossWrites *crosswrites.Tracker

	usesLocks, hasSwitched atomic.Bool // see preferLog

	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	waiting context.Context // ends with Abandon
	// Abandon ends everything that waits for replicas; what was sent to them may or may not be applied. Close would otherwise wait until
	// they are back.
	Abandon context.CancelFunc
	running sync.WaitGroup

	backgroundRounds chan struct{}      // has one for each round that runs in the background
	placeNow         chan chan struct{} // see AwaitPlaced
	ringKnownAt      time.Time          // when the node first knew the ring. Only runPlacing uses it
	started          time.Time
	listed           []dbpath.Found // the databases that were there at the start; nil afterwards
	openCount        atomic.Int64   // of databases
	openMax          int64

	reporting sync.Mutex // of unmatched files. It is taken before mu, and a response waits for a report that is in progress

	// mu guards all fields below, and those of slots, keys, databases and visits that say so. Events are handled with the tree's lock, so
	// no method of the tree or of a file is called with this one.
	mu       sync.Mutex
	isClosed bool
	caches   cachedKeys

	// What is in memory, see roster.go.
	slots   map[api.Slot]*slotFiles
	paths   map[string]*database
	keyless *keyFiles          // stands for the requests without a key
	recent  list.List          // of the keys that have open files, the one that was used longest ago first
	refused map[string]refusal // by key
	state   uint64             // the highest so far, see Visit.State

	// Which keys have events, and which have requests, see backlog.go.
	clock   uint64 // counts events
	changed map[*keyFiles]struct{}
	visited map[*keyFiles]struct{}
	// crossesKeys says that the service has written to a key without a request for it, while there were requests for others.
	crossesKeys bool

	// What is known of the service's directory.
	early     map[string]bool     // paths of databases that have changed before the node knew the slots of keys
	logged    map[*database]bool  // whose logs or journals were written, and are not followed yet
	unmatched map[string]bool     // written files that are no databases, and are not reported yet
	foreign   map[string][]string // by key: files that are not in the ledger, and were there before this process
	wave      *wave               // the last one
	orphans   []orphan
}

// New returns a Replicator that learns what changes in the store and in the service's directory. The node is opened after that, and then
// Start is called. The service is started after New, so that its first writes are seen.
func New(config Config) (_ *Replicator, err error) {
	if config.Files == nil {
		config.Files = noFiles{}
	}
	started := time.Now()
	r := &Replicator{
		config: config, logger: config.Logger, warner: config.Warn, matcher: dbpath.NewMatcher(config.Pattern),
		backgroundRounds: make(chan struct{}, roundsMax), crossWrites: crosswrites.NewTracker(), placeNow: make(chan chan struct{}),
		started: started, openMax: openMax(),
		slots: make(map[api.Slot]*slotFiles), paths: make(map[string]*database), refused: make(map[string]refusal),
		state:   uint64(started.UnixMicro()), // higher than any of an earlier process
		changed: make(map[*keyFiles]struct{}), visited: make(map[*keyFiles]struct{}),
		early: make(map[string]bool), logged: make(map[*database]bool),
		unmatched: make(map[string]bool), foreign: make(map[string][]string),
	}
	r.aside = asideDirectory{path: config.Aside, root: r.matcher.Root()}
	r.audits = config.Auditor.For(audited{r})
	if r.ledger, err = ledger.Open(filepath.Join(config.DataDir, ledgerName)); err != nil {
		return nil, fmt.Errorf("cannot read which databases the service's directory has: %w", err)
	}
	r.tree, err = dirwatch.New(dirwatch.Config{
		Root: config.Pattern.Root(), Handle: r.handleEvent, Skips: r.skips, Follows: r.matcher.LeadsToDatabases,
	})
	if err != nil {
		r.ledger.Close()
		return nil, err
	}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.waiting, r.Abandon = context.WithCancel(context.Background())
	if err := r.takeStock(); err != nil {
		r.Close()
		return nil, err
	}
	config.Store.OnApply(r.applied)
	config.Store.OnDamage(r.markLastCopies)
	config.Store.OnMode(r.modeApplied)
	config.Store.PreparedBy(r.isPrepared)
	config.Store.VerifiedWith(r.verifyStandbys)
	config.Store.NamesCheckedBy(r.checkName)
	return r, nil
}

// Start begins to work in the background. The service gets no requests before it.
func (r *Replicator) Start(node Node) {
	r.node = node
	r.running.Go(r.watch)
	r.running.Go(r.runBacklog)
	r.running.Go(func() { r.every(upkeepInterval, r.upkeep) })
	r.running.Go(func() { r.every(placeInterval, r.standBy) })
	r.running.Go(r.runPlacing)
}

// every calls do at intervals, until Close.
func (r *Replicator) every(interval time.Duration, do func()) {
	tick := pace.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-tick.C:
			do()
		}
	}
}

// Close ends the work in the background, and closes the files. Requests have ended by then, and the node still has its slots, or has
// handed them over. What the service has written last is replicated or set aside.
func (r *Replicator) Close() {
	r.mu.Lock()
	wasClosed := r.isClosed
	r.isClosed = true
	r.mu.Unlock()
	if wasClosed {
		return
	}
	r.stop()
	r.tree.Stop()
	r.running.Wait()
	if r.node != nil {
		r.finishKeys()
		r.noteStop()
	}
	r.Abandon()
	_ = r.tree.Close() // nothing is lost by an error
	r.ledger.Close()
}

// Lasting returns a context with the values of ctx that only Abandon ends. It is for what is replicated after ctx has ended: what the
// service has written counts even if the client has gone, or the slot is about to move.
func (r *Replicator) Lasting(ctx context.Context) context.Context {
	return lastingContext{Context: r.waiting, values: ctx}
}

type lastingContext struct {
	context.Context
	values context.Context
}

// Value implements context.Context.
func (l lastingContext) Value(key any) any { return l.values.Value(key) }
