package sqlite

import (
	"hash/maphash"

	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// cachedMax is how many keys are remembered for a process. Beyond that, it may have any key in memory.
const cachedMax = 1 << 20

// cachedKeys says of which keys the service's process may have rows in memory, and whether those are outdated. The zero value follows
// no process. The Replicator's lock guards it.
type cachedKeys struct {
	seed   maphash.Seed
	keys   map[uint64]cached // by the hash of the key; nil: no process is followed
	hasAll bool              // the other keys count as cacheCurrent

	hasOutdated bool
	dueKeys     uint64 // see Replicator.DueKeys
	hasFence    bool   // see Replicator.Fence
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
	cacheDue                        // and the key is counted in dueKeys
)

// newCachedKeys returns the cachedKeys of a process that is about to start. With readsAll, it may have any database in memory.
func newCachedKeys(readsAll bool) cachedKeys {
	return cachedKeys{seed: maphash.MakeSeed(), keys: make(map[uint64]cached), hasAll: readsAll}
}

// isOutdated reports whether the process may have rows of a key that its databases no longer have.
func (c *cachedKeys) isOutdated(key []byte) bool { return c.of(key).phase >= cacheOutdated }

// isFenced reports whether the process's writes to a key must not be replicated.
func (c *cachedKeys) isFenced(key []byte) bool { return c.hasFence && c.isOutdated(key) }

func (c *cachedKeys) of(key []byte) cached {
	if c.keys == nil {
		return cached{}
	}
	found := c.keys[maphash.Bytes(c.seed, key)]
	if found.phase == cacheNone && c.hasAll {
		found.phase = cacheCurrent
	}
	return found
}

func (c *cachedKeys) set(key []byte, to cached) {
	c.keys[maphash.Bytes(c.seed, key)] = to
	c.hasOutdated = c.hasOutdated || to.phase >= cacheOutdated
}

// used says that the process gets a request for a key, or has written to it.
func (c *cachedKeys) used(key []byte) {
	if c.keys != nil && key != nil && c.of(key).phase == cacheNone {
		c.set(key, cached{phase: cacheCurrent})
		c.hasAll = len(c.keys) >= cachedMax
	}
}

// replaced says that the sidecar has changed one of a key's databases.
func (c *cachedKeys) replaced(key []byte) {
	if c.of(key).phase == cacheCurrent {
		c.set(key, cached{phase: cacheOutdated})
	}
}

// placed says that a key's databases are in place. A key that returns as it has left outdates nothing.
func (c *cachedKeys) placed(key []byte, entries []ledger.Entry) {
	if was := c.of(key); was.phase == cacheAway {
		now := cached{phase: cacheOutdated}
		if was.sum != 0 && was.sum == c.sumOf(entries) {
			now.phase = cacheCurrent
		}
		c.set(key, now)
	}
	if ledger.HasStored(entries) {
		c.makeDue(key)
	}
}

// makeDue counts a key in dueKeys, if it is outdated.
func (c *cachedKeys) makeDue(key []byte) {
	if c.of(key).phase == cacheOutdated {
		c.set(key, cached{phase: cacheDue})
		c.dueKeys++
	}
}

// left remembers what the process has left of a key that another node serves. If the files have writes that the replicas lack, no state
// that returns is the process's.
func (c *cachedKeys) left(key []byte, entries []ledger.Entry, hasWrites bool) {
	switch phase := c.of(key).phase; {
	case hasWrites && (phase == cacheCurrent || phase == cacheAway):
		c.set(key, cached{phase: cacheAway})
	case phase == cacheCurrent:
		c.set(key, cached{phase: cacheAway, sum: c.sumOf(entries)})
	}
}

// forgetIfNew forgets a key that has no databases yet. A request for it has only found that the name is free.
func (c *cachedKeys) forgetIfNew(key []byte, entries []ledger.Entry) {
	if !ledger.HasStored(entries) && c.of(key).phase == cacheCurrent {
		delete(c.keys, maphash.Bytes(c.seed, key))
	}
}

// sumOf returns a hash of the names and contents of some databases, or 0 if one is not known.
func (c *cachedKeys) sumOf(entries []ledger.Entry) (sum uint64) {
	type content struct {
		file string
		sum  uint64
	}
	for _, e := range entries {
		if e.Mark.Sum == 0 {
			return 0
		}
		sum += maphash.Comparable(c.seed, content{e.File, e.Mark.Sum})
	}
	return sum
}
