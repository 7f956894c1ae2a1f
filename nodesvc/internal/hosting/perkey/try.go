package perkey

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

// tryPatience is how long Try waits for a start, before its caller has to ask again.
const tryPatience = 20 * time.Second

// Try returns when the key's program is ready, and so has tried the releases that are due. It stops a program that no request has used,
// but first keeps it running for releasecall.WatchTime if it has the watched release; 0 watches none. It returns the program's crash in
// that time, or nil. After the error nodesvc.Starting, the caller tries again.
func (k *Keeper) Try(ctx context.Context, key []byte, watched int) (*api.FailedStart, error) {
	starting, cancel := context.WithTimeout(ctx, tryPatience)
	defer cancel()
	a, err := k.Requests.joinReady(starting, key, true)
	if err != nil {
		return nil, err
	}
	hasLasted := true
	if watched > 0 && watched == a.release.Release.Number {
		hasLasted = pace.Sleep(a.stopping, releasecall.WatchTime) == nil
	}
	k.roster.leave(a, false)
	if hasLasted {
		return nil, nil
	}
	select {
	case <-a.ended:
		return a.run.judgeEarlyEnd()
	case <-ctx.Done():
		return nil, k.config.errStarting()
	}
}

// judgeEarlyEnd returns the result of Try for a run that has ended while it was watched. A program may end with status 0.
func (r *run) judgeEarlyEnd() (*api.FailedStart, error) {
	switch failed := r.files.failed(); {
	case r.crash != nil:
		return new(r.release.Failure(r.crash, r.program.LastOutput(program.LinesKept))), nil
	case failed != nil:
		return nil, problemOf(failed)
	case r.stopReason.Load() != nil || r.runner.life.open.Err() != nil: // the node has stopped it, which says nothing about the release
		return nil, r.config.errStarting()
	default:
		return nil, nil
	}
}
