package keyfiles

import (
	"context"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

// A round leaves out a file that the service is rewriting, unless an unsafe request needs it: see package rewrite. The key then counts as
// changed, so further rounds follow, and its directory stays open.
const (
	// rewriteWaitMax is how long the stop of the service waits for rewrites that go on.
	// Limit (sqlite): the time for which the stop of a service with --files waits for a file that is being rewritten.
	rewriteWaitMax = 3 * time.Second
	rewritePause   = 10 * time.Millisecond
	// uploadSizeMin is the size of a body from which its file is replicated as it grows, because the response might otherwise be too late.
	uploadSizeMin = 16 << 20

	reasonHalf = "the service was stopped while it rewrote the file, which keeps its last whole version"
)

// needsHalves reports whether an unsafe request of the key waits for a round, or brings a large body.
func (k *key) needsHalves() bool {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	for v := range k.visits {
		if v.isConfirming || v.mayWrite() && v.request.HTTP.ContentLength >= uploadSizeMin {
			return true
		}
	}
	return false
}

// loseTruncated fails the requests for other keys whose file the service has begun to rewrite before the round could read it. The caller
// has the turn, and the Keeper is locked.
func (k *key) loseTruncated() {
	closed := &k.running.closed
	for path := range closed.paths {
		if k.dir.IsHalf(path) {
			k.keeper.crossWrites.Lose(closed.writes, api.NewProblem(api.CodeOutcomeUnknown, "%s was rewritten before it could be replicated", filepath.Join(k.path, path)))
			return
		}
	}
}

// BeforeSignal is called before the service gets a signal that may end it, which would close its files as if they were finished. It does
// not wait long for rounds: the service needs its signal even if the replicas are gone.
func (k *Keeper) BeforeSignal(ctx context.Context) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, 2*rewriteWaitMax)
	defer cancel()
	rewrites, endRewrites := context.WithTimeout(ctx, rewriteWaitMax)
	defer endRewrites()
	k.running.Go(func() {
		defer cancel()
		k.eachBusyKey(func(key *key) {
			for key.catchUp() && pace.Sleep(rewrites, rewritePause) == nil {
			}
			key.turn.Lock()
			defer key.turn.Unlock()
			if key.dir != nil && ctx.Err() == nil {
				key.dir.NoteStop(began)
			}
		})
	})
	<-ctx.Done()
}

// AfterEnd is called when the service has ended after BeforeSignal. It sets the unfinished files aside, and the whole ones return.
func (k *Keeper) AfterEnd() {
	k.eachBusyKey(func(key *key) {
		key.catchUp()
		key.turn.Lock()
		defer key.turn.Unlock()
		if key.dir != nil && key.dir.HasHalves() {
			key.placeAgain(reasonHalf)
		} else if key.dir != nil {
			key.dir.NoteRestart()
		}
	})
}

func (k *Keeper) eachBusyKey(do func(*key)) {
	if k.node.View() == nil { // no key has a slot yet
		return
	}
	k.tree.Drain()
	for _, key := range k.useKeys(func(key *key) bool { return key.isAwake || key.isInRound || key.change.exists() }) {
		do(key)
		key.release()
	}
}

// catchUp runs a round if one is due, and reports whether a rewrite goes on.
func (k *key) catchUp() (isRewriting bool) {
	k.turn.Lock() // a round in progress has taken the change
	isDue := k.pending().exists()
	k.turn.Unlock()
	if !isDue || !k.keeper.node.Owns(k.slot()) || k.work() != nil {
		return false
	}
	k.turn.Lock()
	defer k.turn.Unlock()
	return k.dir != nil && k.dir.IsRewriting()
}

// placeAgain sets aside what the replicas lack, and has the next round put their files in place. The caller has the turn.
func (k *key) placeAgain(reason string) {
	if err := k.clean(reason); err != nil {
		k.keeper.config.Logger.Warn("cannot set an unfinished file aside; trying again", "path", k.path, "error", err)
	}
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.change.add(change{since: time.Now()})
}
