package archiving

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/durable"
)

// Buckets opens buckets with a node's key and credentials. The zero value has no key, and opens none.
type Buckets struct {
	keyFile string
	options bucket.Options
	key     atomic.Pointer[archive.Key] // the last one of the file; nil: the node has none
	started time.Time
	counter bucket.Counter
}

// NewBuckets reads the key file, if there is one. The arguments are fields of nodesvc.ArchiveConfig.
func NewBuckets(keyFile, credentialsFile string, usesMetadata bool) (*Buckets, error) {
	b := &Buckets{keyFile: keyFile, started: time.Now()}
	b.options = bucket.Options{CredentialsFile: credentialsFile, UsesMetadata: usesMetadata, Counter: &b.counter}
	if keyFile == "" {
		return b, nil
	}
	key, err := archive.LoadKey(keyFile)
	b.key.Store(&key)
	return b, err
}

// open opens any bucket, and reads the key file again: it may have got a new key. If there is no problem, the node has a key, and
// the caller calls release.
func (b *Buckets) open(location api.ArchiveLocation) (opened bucket.Bucket, release func(), problem *api.Problem) {
	if b.key.Load() == nil {
		return nil, nil, api.NewProblem(api.CodeUnsupported, "the node has no key for the archive").WithNext("start it with --archive-key-file")
	}
	if durable.CheckRegular(b.keyFile) == nil { // a pipe can be read only once
		if key, err := archive.LoadKey(b.keyFile); err == nil {
			b.key.Store(&key)
		}
	}
	opened, release, err := bucket.Open(location, b.options)
	if err != nil {
		return nil, nil, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	return opened, release, nil
}

// openArchive opens the archive of an order. The caller calls release, unless it is nil.
func (b *Buckets) openArchive(order api.ArchiveOrder) (ordered *orderedArchive, release func()) {
	ordered = &orderedArchive{ArchiveOrder: order}
	if ordered.bucket, release, ordered.problem = b.open(order.ArchiveLocation); ordered.problem != nil {
		return ordered, release
	}
	newest := b.key.Load()
	for _, id := range []string{cmp.Or(order.OldKeyID, order.KeyID), order.KeyID} {
		var has bool
		if ordered.key, has = newest.Using(id); !has {
			ordered.problem = api.NewProblem(api.CodeUnsupported, "the node has the wrong key file: %s has key %s, and the archive needs %s",
				b.keyFile, newest.ID(), id).WithNext("give the node the archive's key file")
			return ordered, release
		}
	}
	ordered.archive = archive.Open(ordered.bucket, ordered.key, order.ID)
	return ordered, release
}
