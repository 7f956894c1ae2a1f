package perkey

import (
	"cmp"
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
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
