package archiving

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
)

const (
	// plannedKeysMax is how many planned keys a node remembers, and plannedAgeMax for how long after their last use.
	plannedKeysMax = 100_000
	plannedAgeMax  = 5 * time.Minute
	// flushWaitMin is how long a node waits at least for an upload before it says that the archive is behind.
	flushWaitMin = 10 * time.Second
)

// keySet is keys that are read together. It is never changed.
type keySet struct{ keys map[string]bool }

func newKeySet(keys ...[]byte) *keySet {
	set := &keySet{make(map[string]bool)}
	for _, key := range keys {
		set.keys[string(key)] = true
	}
	return set
}

// read reads what the archive and its parents have of the keys.
func (s *keySet) read(ctx context.Context, ordered *orderedArchive) (*keypast.Chain, error) {
	return keypast.Read(ctx, ordered.key, ordered.ID, func(ctx context.Context, id string) (*archive.Reader, error) {
		wants := func(_ api.Slot, key []byte) bool { return s.keys[string(key)] }
		return archive.Open(ordered.bucket, ordered.key, id).Read(ctx, archive.ReadOptions{Wants: wants})
	})
}

// flushed is the result of Agent.flush.
type flushed struct {
	at  archive.Position
	err error
}

// flushBriefly is flush for readers who can go on without it.
func (a *Agent) flushBriefly(ctx context.Context, ordered *orderedArchive, slot api.Slot) (f flushed) {
	ctx, cancel := context.WithTimeout(ctx, flushWaitMin+time.Duration(ordered.Every))
	defer cancel()
	f.at, f.err = a.flush(ctx, slot)
	return f
}

// plannedReads spares restores the work that their plans have done. Keys that were planned together share one reading of the unmerged
// bundles. A new catalog makes all outdated, because it may have erased a key.
type plannedReads struct {
	mu     sync.Mutex
	sets   map[string]*keySet // by key
	expiry *time.Timer        // nil until the first plan

	// The last reading.
	set     *keySet
	catalog api.ArchiveCatalog
	chain   *keypast.Chain
	state   *foldedPart // of the only key of set, if it fits into memory; may be nil
}

// keep remembers the reading of a plan. state may be nil.
func (p *plannedReads) keep(set *keySet, ordered *orderedArchive, chain *keypast.Chain, state *foldedPart) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sets == nil || len(p.sets) > plannedKeysMax {
		p.sets = make(map[string]*keySet)
	}
	for key := range set.keys {
		p.sets[key] = set
	}
	p.set, p.catalog, p.chain, p.state = set, ordered.Catalog, chain, state
	if p.expiry == nil {
		p.expiry = time.AfterFunc(plannedAgeMax, p.forget)
	}
	p.expiry.Reset(plannedAgeMax)
}

func (p *plannedReads) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sets, p.set, p.chain, p.state = nil, nil, nil, nil
}

// ForgetPlan is called when a key is deleted. That may begin its erasure, of which the node hears later than the operator.
func (a *Agent) ForgetPlan(key []byte) {
	a.planned.mu.Lock()
	defer a.planned.mu.Unlock()
	delete(a.planned.sets, string(key))
}

// dropOutdated drops the last reading unless it is of the current catalog.
func (p *plannedReads) dropOutdated(ordered *orderedArchive) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ordered == nil || ordered.Catalog != p.catalog {
		p.set, p.chain, p.state = nil, nil, nil
	}
}

// take returns a reading that has a key. It may be from before the key's plan. state is nil unless the plan has left it.
func (p *plannedReads) take(ctx context.Context, ordered *orderedArchive, key []byte) (*keypast.Chain, *foldedPart, error) {
	p.mu.Lock()
	set, chain, state := p.sets[string(key)], p.chain, p.state
	isKept := set != nil && set == p.set && p.catalog == ordered.Catalog
	p.mu.Unlock()
	if isKept {
		return chain, state, nil
	} else if set == nil {
		set = newKeySet(key)
	}
	chain, err := set.read(ctx, ordered)
	if err == nil && len(set.keys) > 1 {
		p.keep(set, ordered, chain, nil)
	}
	return chain, nil, err
}
