package archiving

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/archiving/shipper"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Node is what an Agent needs of a node.Node.
type Node interface {
	View() *ring.View
	IsRegistered() bool
	Owns(api.Slot) bool
	Epoch(api.Slot) (epoch api.Epoch, serves bool)
	Read(ctx context.Context, key []byte, read func() error) error
	UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error
}

// Service is a service that knows its keys.
type Service interface {
	keyops.Service
	// ViewKeyNow is ViewKey for a caller that has locked the key. A sidecar does not wait for the key's requests, which wait for that lock.
	ViewKeyNow(slot api.Slot, key []byte) (replication.View, error)
}

// Slots are a node's open slots.
type Slots struct {
	Engine Engine
	Log    *replication.Archiving // nil: the engine cannot work for an archive
	Alarms *keyalarms.Slots       // nil: the node has none
}

// Config has what an Agent needs of a node.
type Config struct {
	ID   api.NodeID
	Kind api.Kind
	Node Node
	// Open returns the slots, or why they are not open.
	Open    func() (*Slots, *api.Problem)
	Service Service // nil unless it is a nodesvc.Keyed
	// OpenScratch opens a scratch instance of the service, and KeysOfScratch shows its keys. Both are nil unless it is a nodesvc.Replayer.
	OpenScratch   func(dir string) (replay.Service, error)
	KeysOfScratch func(replay.Service) keyops.Service
	// Keys installs the images of restores.
	Keys         *keyops.Operations
	Restrictions *limits.Restrictions

	// These reach the control plane.
	Committer Committer
	Erasures  Erasures

	Buckets    *Buckets
	HoldBytes  int64           // of records that the engine keeps for the archive
	Dir        string          // for large images; empty: they stay in memory
	ScratchDir string          // for files that no later process needs; it may not exist yet, and is empty if Dir is
	Draining   <-chan struct{} // closed when the node stops serving
	Logger     *slog.Logger
}

// Agent is a node's part in the archive. Its methods are safe for concurrent use.
type Agent struct {
	Config
	current atomic.Pointer[orderedArchive]  // nil: the cluster has no archive, or has not said so yet
	shipper atomic.Pointer[shipper.Shipper] // nil until the slots are open

	archiver *archiverRunner
	drills   *drills
	planned  plannedReads
	readings jobReadings

	mu        sync.Mutex
	observers []func(*orderedArchive)
	reporters []func(*api.ArchiveReport)
	release   func() // of the current bucket; may be nil
}

// orderedArchive is the latest order of the control plane, with its archive.
type orderedArchive struct {
	api.ArchiveOrder
	archive *archive.Archive // nil: problem says why the node cannot use it
	bucket  bucket.Bucket
	key     archive.Key
	problem *api.Problem
}

// New returns an Agent, which the caller closes.
func New(config Config) *Agent {
	a := &Agent{Config: config}
	a.drills, a.archiver = newDrills(a), newArchiverRunner(a)
	a.observe(a.planned.dropOutdated)
	return a
}

// Routes returns the requests that the node serves.
func (a *Agent) Routes() []endpoint.KeyRoute {
	return slices.Concat(a.probeRoutes(), a.drills.routes(), newKeyRestorer(a).routes(), newRebuildRoutes(a).routes())
}

// Run runs the drills, and the archiver while it is this node's turn, until ctx ends.
func (a *Agent) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { a.archiver.run(ctx) })
	a.drills.run(ctx)
}

// IsEnabled reports whether the cluster has an archive, as far as the node knows.
func (a *Agent) IsEnabled() bool { return a.current.Load() != nil }

// replaysKeys reports whether the archive has the service's keys one by one, and not its slots as a whole.
func (a *Agent) replaysKeys() bool { return a.OpenScratch != nil }

// observe adds a function that gets each order, or nil if there is no archive. It is first called before the node serves a slot, and must
// not wait.
func (a *Agent) observe(observer func(*orderedArchive)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.observers = append(a.observers, observer)
}

// reportBy adds a function that fills in a part of each report. It must not wait.
func (a *Agent) reportBy(reporter func(*api.ArchiveReport)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reporters = append(a.reporters, reporter)
}

// Take takes the order of a registration or beat, which may be nil.
func (a *Agent) Take(order *api.ArchiveOrder) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var next *orderedArchive
	if last := a.current.Load(); order != nil && last.serves(order.ArchiveSettings) {
		next = new(*last)
		next.ArchiveOrder = *order
	} else if a.releaseBucket(); order != nil {
		next, a.release = a.Buckets.openArchive(*order)
	}
	a.current.Store(next)
	for _, observe := range a.observers {
		observe(next)
	}
}

// serves reports whether the archive need not be opened again for some settings. o may be nil.
func (o *orderedArchive) serves(next api.ArchiveSettings) bool {
	return o != nil && o.problem == nil && o.ID == next.ID && o.ArchiveLocation == next.ArchiveLocation && o.KeyID == next.KeyID
}

// require returns the cluster's archive, or why the node cannot use it.
func (a *Agent) require() (*orderedArchive, *api.Problem) {
	ordered := a.current.Load()
	if ordered == nil {
		return nil, api.NewProblem(api.CodeUnsupported, "the cluster has no archive").WithNext("stead archive enable URL")
	}
	return ordered, ordered.problem
}

// Report returns what a beat says, or nil if the node has no key.
func (a *Agent) Report() *api.ArchiveReport {
	newest := a.Buckets.key.Load()
	if newest == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	report := &api.ArchiveReport{KeyID: newest.ID(), Requests: a.Buckets.counter.Requests()}
	report.Requests.Since = a.Buckets.started
	if ordered := a.current.Load(); ordered != nil {
		report.Archive = ordered.ID
		for _, fill := range a.reporters {
			fill(report)
		}
		if ordered.problem != nil {
			report.Problem = ordered.problem.Detail
		}
		if _, has := newest.Using(ordered.KeyID); report.KeyID != ordered.KeyID && (has || ordered.problem == nil) {
			report.KeyID, report.NewestKeyID = ordered.KeyID, report.KeyID
		}
		report.Lifecycle = bucket.Expiry(ordered.bucket)
	}
	return report
}

// served returns the slots that the node serves, with their epochs.
func (a *Agent) served() map[api.Slot]api.Epoch {
	slots := make(map[api.Slot]api.Epoch)
	if view := a.Node.View(); view != nil {
		for i := range view.Table.Bits.Slots() {
			if epoch, serves := a.Node.Epoch(api.Slot(i)); serves {
				slots[api.Slot(i)] = epoch
			}
		}
	}
	return slots
}

// newPool returns the scratch instances of the service, which the caller closes. Without OpenScratch, the pool folds only alarms, and
// copies images that no record follows.
func (a *Agent) newPool() *replay.Pool {
	return replay.NewPool(replay.Config{Dir: a.ScratchDir, Open: a.OpenScratch, Logger: a.Logger})
}

// releaseBucket needs a.mu.
func (a *Agent) releaseBucket() {
	if a.release != nil {
		a.release()
	}
	a.release = nil
}

// Close frees what the Agent has read and opened.
func (a *Agent) Close() {
	a.ForgetReadings()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.releaseBucket()
}
