package scrub

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// rewritePause ends a series of rewrites: Pebble has begun no further one for this long.
const rewritePause = 10 * time.Second

// valueRewrites decides when Pebble rewrites files of large values without those that were deleted. Pebble reads RewriteMinimumAge only
// once, and a purge cannot wait that long. So for Pebble the age is 0, and outside of purges it is the time between two series of
// rewrites. That also lets short-lived values go without being copied.
type valueRewrites struct {
	usual pebble.ValueSeparationPolicy

	mu        sync.Mutex
	seriesEnd time.Time
	isPurging bool
}

func newValueRewrites(usual pebble.ValueSeparationPolicy) *valueRewrites {
	return &valueRewrites{usual: usual, seriesEnd: time.Now()}
}

// policy returns the policy that applies now.
func (v *valueRewrites) policy() pebble.ValueSeparationPolicy {
	v.mu.Lock()
	defer v.mu.Unlock()
	policy, now := v.usual, time.Now()
	if now.Sub(v.seriesEnd) >= policy.RewriteMinimumAge {
		v.seriesEnd = now.Add(rewritePause)
	}
	policy.RewriteMinimumAge = 0
	if v.isPurging {
		policy.TargetGarbageRatio = 0
	} else if !now.Before(v.seriesEnd) {
		policy.TargetGarbageRatio = 1 // never
	}
	return policy
}

func (v *valueRewrites) ended(pebble.BlobFileRewriteInfo) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.isPurging {
		v.seriesEnd = time.Now().Add(rewritePause)
	}
}

func (v *valueRewrites) setPurging(isPurging bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.isPurging = isPurging
}

// purge rewrites all files that have values to which no table refers. Nothing tells to which keys these belonged.
func (v *valueRewrites) purge(ctx context.Context, d *Database) error {
	stale, err := d.staleValues()
	if err != nil || len(stale) == 0 {
		return err
	}
	v.setPurging(true)
	defer v.setPurging(false)
	if err := d.flush(ctx); err != nil { // Pebble looks for work after each flush and rewrite
		return err
	}
	return d.await(ctx, func() (bool, error) {
		now, err := d.staleValues()
		// References only go away. So a file that is no larger than those of the beginning was written without all others.
		maps.DeleteFunc(stale, func(id uint64, then valueFile) bool { return now[id].size <= then.referenced })
		return len(stale) == 0, err
	})
}

// valueFile says how many bytes the values in a file have: all, and those to which tables refer.
type valueFile struct{ size, referenced uint64 }

// staleValues returns the files that have values without a reference, by their ids. A rewrite keeps the id.
func (d *Database) staleValues() (map[uint64]valueFile, error) {
	for {
		version := d.db.DebugCurrentVersion()
		user, err := d.db.NewIter(nil)
		if err != nil {
			return nil, err
		}
		if version != d.db.DebugCurrentVersion() {
			if err := user.Close(); err != nil {
				return nil, err
			}
			continue
		}
		referenced, stale := make(map[uint64]uint64), make(map[uint64]valueFile)
		for level := range version.Levels {
			for t := range version.Levels[level].All() {
				for _, reference := range t.BlobReferences {
					referenced[uint64(reference.FileID)] += reference.ValueSize
				}
			}
		}
		for f := range version.BlobFiles.All() {
			if id := uint64(f.FileID); referenced[id] < f.Physical.ValueSize {
				stale[id] = valueFile{f.Physical.ValueSize, referenced[id]}
			}
		}
		return stale, user.Close()
	}
}
