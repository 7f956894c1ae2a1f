package sqlite

import (
	"hash/maphash"
	"slices"
)

// cachedMax is how many keys are remembered for a process. Beyond that, it may have any key in memory.
const cachedMax = 1 << 20

// caches says of which keys the service's process may have rows in memory, and whether those are outdated. The Replicator's lock guards
// it.
type caches struct {
	seed   maphash.Seed
	keys   map[uint64]cached // by the hash of the key; nil: no process is followed
	hasAll bool              // the other keys count as cacheCurrent

	hasOutdated bool
	dueKeys     uint64 // see DueKeys
	isFenced    bool   // see Fence
}

// cached is what a process may have of a key.
type cached struct {
	phase cachePhase
	sum   uint64 // in cacheAway, of the databases that it has left; 0: not known
}

type cachePhase uint8

const (
	cacheNone     cachePhase = iota // the process has had no request for the key, and has not written to it
	cacheCurrent                    // nothing else has changed the databases since
	cacheAway                       // another node serves the key
	cacheOutdated                   // the sidecar has changed the databases
	cacheDue                        // and the key is counted in DueKeys
)

// FollowProcess is called before a process of the service starts. With readsAll, the process may have any database in memory. Otherwise it
// has only those of the keys for which it gets a request, or to which it writes.
func (r *Replicator) FollowProcess(readsAll bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches = caches{seed: maphash.MakeSeed(), keys: make(map[uint64]cached), hasAll: readsAll}
}

// IsOutdated reports whether a request may meet rows in the process's memory that the key's databases no longer have. That is certain
// only after Enter. A request without a key may use any key, and so may all requests of a service that works across keys.
func (r *Replicator) IsOutdated(key []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.caches.hasOutdated {
		return false
	}
	return key == nil || r.crossesKeys || r.caches.of(key).phase >= cacheOutdated
}

// DueKeys returns how many outdated keys a job of the process may write to: those that have databases here, or that it has written to.
func (r *Replicator) DueKeys() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.caches.dueKeys
}

func (c *caches) of(key []byte) cached {
	if c.keys == nil {
		return cached{}
	}
	found := c.keys[maphash.Bytes(c.seed, key)]
	if found.phase == cacheNone && c.hasAll {
		found.phase = cacheCurrent
	}
	return found
}

func (c *caches) set(key []byte, to cached) {
	c.keys[maphash.Bytes(c.seed, key)] = to
	c.hasOutdated = c.hasOutdated || to.phase >= cacheOutdated
}

// used says that the process gets a request for a key, or has written to it.
func (c *caches) used(key []byte) {
	if c.keys != nil && key != nil && c.of(key).phase == cacheNone {
		c.set(key, cached{phase: cacheCurrent})
		c.hasAll = len(c.keys) >= cachedMax
	}
}

// replaced says that the sidecar has changed one of a key's databases.
func (c *caches) replaced(key []byte) {
	if c.of(key).phase == cacheCurrent {
		c.set(key, cached{phase: cacheOutdated})
	}
}

// placed says that a key's databases are in place. A key that returns as it has left outdates nothing.
func (c *caches) placed(key []byte, entries []entry) {
	if was := c.of(key); was.phase == cacheAway {
		now := cached{phase: cacheOutdated}
		if was.sum != 0 && was.sum == c.sumOf(entries) {
			now.phase = cacheCurrent
		}
		c.set(key, now)
	}
	if hasStored(entries) {
		c.makeDue(key)
	}
}

// makeDue counts a key in DueKeys, if it is outdated.
func (c *caches) makeDue(key []byte) {
	if c.of(key).phase == cacheOutdated {
		c.set(key, cached{phase: cacheDue})
		c.dueKeys++
	}
}

// sumOf returns a hash of the names and contents of some databases, or 0 if one is not known.
func (c *caches) sumOf(entries []entry) (sum uint64) {
	type content struct {
		file string
		sum  uint64
	}
	for _, e := range entries {
		if e.mark.Sum == 0 {
			return 0
		}
		sum += maphash.Comparable(c.seed, content{e.file, e.mark.Sum})
	}
	return sum
}

// noteAway remembers what the process has left of a key that another node serves, before the files go. If they have writes that the
// replicas lack, no state that returns is the process's.
func (k *keyFiles) noteAway(hasWrites bool) {
	r := k.replicator
	entries := r.ledger.ofKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch phase := r.caches.of(k.key).phase; {
	case hasWrites && (phase == cacheCurrent || phase == cacheAway):
		r.caches.set(k.key, cached{phase: cacheAway})
	case phase == cacheCurrent:
		r.caches.set(k.key, cached{phase: cacheAway, sum: r.caches.sumOf(entries)})
	}
}

// forgetIfNew is called before a sign-up, an import or a copy replaces the key's databases. If it has none yet, an earlier request has
// only found that the name is free, which is no reason for a restart.
func (k *keyFiles) forgetIfNew() {
	r := k.replicator
	entries := r.ledger.ofKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !hasStored(entries) && r.caches.of(k.key).phase == cacheCurrent {
		delete(r.caches.keys, maphash.Bytes(r.caches.seed, k.key))
	}
}

// hasStored reports whether one of a key's files has a database of the store.
func hasStored(entries []entry) bool {
	return slices.ContainsFunc(entries, func(e entry) bool { return e.version != 0 })
}
