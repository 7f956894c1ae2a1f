package nodesvc

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/nodesvc/archiving/shipper"
)

// ArchiveHoldDefault is the default of ArchiveConfig.Hold.
const ArchiveHoldDefault = 4 << 30

// ArchiveConfig lets a node take part in the archive. The cluster says where that is: see `stead archive enable`.
type ArchiveConfig struct {
	// KeyFile has the key that encrypts the archive, from `stead archive keygen`. Without it, the node uploads nothing.
	KeyFile string
	// CredentialsFile has the credentials for the bucket. If it is empty, the usual variables of the environment do.
	CredentialsFile string
	// UsesMetadata asks the metadata service of the cloud for credentials instead.
	UsesMetadata bool
	// Hold is about how many bytes of records the node keeps while the archive lacks them. Beyond that, the archive gets a gap. 0 means
	// ArchiveHoldDefault.
	Hold uint64
}

// nodeArchive knows the cluster's archive, and opens buckets with the node's key and credentials.
type nodeArchive struct {
	config  ArchiveConfig
	key     atomic.Pointer[archive.Key] // the last one of the file; nil: the node has none
	started time.Time
	counter bucket.Counter

	current atomic.Pointer[orderedArchive] // nil: the cluster has no archive, or has not said so yet

	shipper  atomic.Pointer[shipper.Shipper] // nil until the slots are open
	origins  origins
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

func newNodeArchive(config ArchiveConfig) (*nodeArchive, error) {
	a := &nodeArchive{config: config, started: time.Now()}
	if config.KeyFile == "" {
		return a, nil
	}
	key, err := archive.LoadKey(config.KeyFile)
	a.key.Store(&key)
	return a, err
}

// observe adds a function that gets each order, or nil if there is no archive. It is first called before the node serves a slot, and must
// not wait.
func (a *nodeArchive) observe(observer func(*orderedArchive)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.observers = append(a.observers, observer)
}

// reportBy adds a function that fills in a part of each report. It must not wait.
func (a *nodeArchive) reportBy(reporter func(*api.ArchiveReport)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reporters = append(a.reporters, reporter)
}

// take takes the order of a registration or beat, which may be nil.
func (a *nodeArchive) take(order *api.ArchiveOrder) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var next *orderedArchive
	if last := a.current.Load(); order != nil && last.serves(order.ArchiveSettings) {
		next = new(*last)
		next.ArchiveOrder = *order
	} else if a.releaseBucket(); order != nil {
		next = a.open(*order)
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

func (a *nodeArchive) open(order api.ArchiveOrder) *orderedArchive {
	ordered := &orderedArchive{ArchiveOrder: order}
	if ordered.bucket, a.release, ordered.problem = a.openBucket(order.ArchiveLocation); ordered.problem != nil {
		return ordered
	}
	newest := a.key.Load()
	for _, id := range []string{cmp.Or(order.OldKeyID, order.KeyID), order.KeyID} {
		var has bool
		if ordered.key, has = newest.Using(id); !has {
			ordered.problem = api.NewProblem(api.CodeUnsupported, "the node has the wrong key file: %s has key %s, and the archive needs %s",
				a.config.KeyFile, newest.ID(), id).WithNext("give the node the archive's key file")
			return ordered
		}
	}
	ordered.archive = archive.Open(ordered.bucket, ordered.key, order.ID)
	return ordered
}

// openBucket opens any bucket, and reads the key file again: it may have got a new key. If there is no problem, the node has a key, and
// the caller calls release.
func (a *nodeArchive) openBucket(location api.ArchiveLocation) (b bucket.Bucket, release func(), problem *api.Problem) {
	if a.key.Load() == nil {
		return nil, nil, api.NewProblem(api.CodeUnsupported, "the node has no key for the archive").WithNext("start it with --archive-key-file")
	}
	if durable.CheckRegular(a.config.KeyFile) == nil { // a pipe can be read only once
		if key, err := archive.LoadKey(a.config.KeyFile); err == nil {
			a.key.Store(&key)
		}
	}
	options := bucket.Options{CredentialsFile: a.config.CredentialsFile, UsesMetadata: a.config.UsesMetadata, Counter: &a.counter}
	b, release, err := bucket.Open(location, options)
	if err != nil {
		return nil, nil, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	return b, release, nil
}

// require returns the cluster's archive, or why the node cannot use it.
func (a *nodeArchive) require() (*orderedArchive, *api.Problem) {
	ordered := a.current.Load()
	if ordered == nil {
		return nil, api.NewProblem(api.CodeUnsupported, "the cluster has no archive").WithNext("stead archive enable URL")
	}
	return ordered, ordered.problem
}

// report returns what a beat says, or nil if the node has no key.
func (a *nodeArchive) report() *api.ArchiveReport {
	newest := a.key.Load()
	if newest == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	report := &api.ArchiveReport{KeyID: newest.ID(), Requests: a.counter.Requests()}
	report.Requests.Since = a.started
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

// releaseBucket needs a.mu.
func (a *nodeArchive) releaseBucket() {
	if a.release != nil {
		a.release()
	}
	a.release = nil
}

func (a *nodeArchive) close() {
	a.readings.forget()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.releaseBucket()
}
