package keyfiles

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// A removal is stray if no request of its key can have made it, and no write follows it. It may be the beginning of the removal of the
// whole root, which must not reach the replicas. So it is replicated only when there was no other one for some time.
const (
	// In the background, stray removals wait until there was none for removalQuiet, and for removalWaitMax at most.
	removalQuiet   = 500 * time.Millisecond
	removalWaitMax = 10 * time.Minute
	// Responses wait until there was none for responseQuiet. When a series has lasted for otherWaitMax, those of other keys leave
	// without it. After ownWaitMax, it counts as the work of a job.
	responseQuiet = 100 * time.Millisecond
	otherWaitMax  = time.Second
	ownWaitMax    = 5 * time.Second
)

// noteStray records a stray removal. The Keeper is locked.
func (k *key) noteStray() {
	now := k.keeper.config.RemovalClock()
	if now.Sub(k.keeper.lastRemoved) > responseQuiet {
		k.keeper.firstRemoved = now
	}
	k.hasStray, k.keeper.lastRemoved = true, now
}

// awaitQuiet waits until the key's stray removals may be replicated. It returns false if their series has lasted for longer than limit.
func (k *key) awaitQuiet(limit time.Duration) bool {
	for {
		k.keeper.tree.Verify()
		k.keeper.mu.Lock()
		now := k.keeper.config.RemovalClock()
		hasStray, rest, age := k.hasStray, responseQuiet-now.Sub(k.keeper.lastRemoved), now.Sub(k.keeper.firstRemoved)
		k.keeper.mu.Unlock()
		if !hasStray || rest <= 0 {
			return true
		} else if age > limit {
			return false
		}
		time.Sleep(rest)
	}
}

// keepUnrequested keeps the stored files of a directory that is gone, and tells the operator, unless a request for the key explains the
// removal. A job of the service may have meant it, so the store cannot win. But a mistaken rm -r looks the same, and takes all of the key's files.
func (k *key) keepUnrequested(stored *dirstore.Stored) {
	reasons := make(map[dirstore.Entry]string)
	isExplained := true
	for _, e := range stored.Index.Entries {
		if e.Kind.HasContent() {
			reasons[e.Entry] = "its key's whole directory was removed, and no request for the key explains that"
			isExplained = isExplained && k.witness.TraceOf(e.Path).Removal != verdict.WhileIdle
		}
	}
	if !isExplained {
		k.keeper.dirs.Local.Keep(k.path, stored.Files, reasons)
	}
}
