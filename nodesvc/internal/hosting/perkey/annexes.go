package perkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// annexNode implements annex.Node.
type annexNode struct{ *nodesvc.Node }

func (n annexNode) TryDelayHandover(key []byte) (annex.Delay, bool) {
	// With a context that has ended, DelayHandover succeeds only if it need not wait.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	delay, err := n.DelayHandover(ended, key)
	return delay, err == nil
}

// recorded returns a job that has the key's usage and log. It stores both before the slot may move. A job that frees the key's space
// also runs if a last copy cannot be stored, as on a full disk.
func recorded(isFreeing bool, job job) job {
	return holding(func(a *activation) error {
		if err := a.files.storeLastCopy(); err != nil && !isFreeing {
			return err
		}
		if err := a.awaitRestore(); err != nil {
			return err
		}
		a.meter, a.log = a.keeper.Usage.Meter(a.held, a.slot, a.key), a.keeper.Logs.Log(a.held, a.slot, a.key)
		// All keys are suspended during a rebuild, which installs the usage itself.
		if releasecall.IsPieceKey(a.key) || a.config.Node.CheckSuspended(nil) != nil {
			a.meter.Mute()
		}
		defer func() {
			var closing sync.WaitGroup
			closing.Go(a.log.Close)
			a.meter.Close()
			closing.Wait()
		}()
		return job(a)
	})
}

// deleteAnnexes ends the key's life, and for an erasure deletes its usage. That comes first, because the archive erases up to the deletion.
func (a *activation) deleteAnnexes(asked, held context.Context) error {
	if err := a.endLife(held); err != nil || !keyops.IsErasure(asked) {
		return err
	}
	a.meter.Mute()
	return a.meter.Delete(held)
}

// note adds an event to the key's log. The activation has its run.
func (a *activation) note(event api.KeyLogEvent, format string, args ...any) {
	a.log.Add(api.KeyLogLine{Release: a.release.Release.Number, Event: event, Text: fmt.Sprintf("stead: %.1000s", fmt.Sprintf(format, args...))})
}

// stopFor has the activation end, and gives the key's log a reason unless it was to end already.
func (a *activation) stopFor(reason string) {
	if a.stopping.Err() == nil {
		a.stopReason.CompareAndSwap(nil, &reason)
	}
	a.stop()
}

// noteEnd says why the program has ended. That follows its last output.
func (a *activation) noteEnd() {
	if errors.As(a.crash, new(aboveLimit)) { // enforceLimits has said so
		return
	} else if a.crash != nil {
		a.note(api.KeyLogCrashed, "the program has failed: %v%s", a.crash, a.startHints())
		return
	}
	reason := *cmp.Or(a.stopReason.Load(), new("it has ended with status 0"))
	if failed := a.files.failed(); failed != nil && !errors.Is(failed, context.Canceled) {
		reason = "its last writes are undone: " + failed.Error()
	} else if chans.IsClosed(a.config.Leaving) {
		reason = "its node stops"
	}
	a.note(api.KeyLogStopped, "the program has stopped: %s", reason)
}

// startHints names the variables that may have kept the program from becoming ready.
func (a *activation) startHints() (hints string) {
	if chans.IsClosed(a.ready) {
		return ""
	}
	for _, override := range releasecall.Overrides(a.recipe.Env) {
		hints += "; " + override.Warning
	}
	return hints
}
