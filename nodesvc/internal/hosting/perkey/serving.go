package perkey

import (
	"time"

	"github.com/stead-io/stead/internal/pace"
)

const (
	// cutDelay is how long a change waits for a response, whose cut would replicate it.
	cutDelay = 500 * time.Millisecond
	// pollInterval is the time between two cuts while files can change without events, or changes wait for the replicas.
	pollInterval = time.Second
)

func (r *run) serve() state {
	r.watch()
	r.files.noteRead()
	return stateDraining
}

// watch replicates what the program writes outside of requests, until it is idle, has ended, or is to stop.
func (r *run) watch() {
	idle, due := time.NewTimer(r.config.Idle), time.NewTimer(pollInterval)
	defer idle.Stop()
	defer due.Stop()
	restricted, check := r.stopIfSuspended(), r.checkTicks()
	inspection := r.program.Inspect()
	for changed, warned := (<-chan struct{})(nil), false; ; {
		select {
		case <-restricted:
			restricted = r.stopIfSuspended()
		case <-r.stopping.Done():
			return
		case <-r.program.Ended():
			r.stop()
		case <-check:
			r.files.failIfOutdated()
		case <-inspection:
			inspection = r.program.Inspect()
		case <-idle.C:
			idle.Reset(r.runner.roster.stopIfIdle(r.activation))
		case <-changed:
			changed = nil
			due.Reset(cutDelay)
		case <-r.files.dir.Written():
			if r.files.writes.mayBeLateSave() && !warned && pace.Sleep(r.stopping, lateDelay) == nil {
				changed = nil
				due.Reset(0)
			}
		case <-due.C:
			mayChange, err := r.files.cutInBackground()
			changed = r.files.dir.Changed()
			if mayChange {
				due.Reset(pollInterval)
				changed = nil
			}
			if err != nil && !warned && r.files.failed() == nil {
				r.config.Logger.Warn("a key's writes wait to be replicated", "key", string(r.key), "error", err)
			}
			warned = err != nil
		}
	}
}

// stopIfSuspended returns a channel that is closed when it is time to ask again.
func (r *run) stopIfSuspended() <-chan struct{} {
	changed := r.config.Node.Restrictions.Changed()
	if r.config.Node.Restrictions.CheckSuspended(r.key) != nil {
		r.stopFor("the key is suspended")
	}
	return changed
}

// checkTicks says when to compare the directory with the store. It is nil for a key that gets requests or sleeps: each request compares them.
func (r *run) checkTicks() <-chan time.Time {
	if !r.release.AlwaysAwake {
		return nil
	}
	return time.Tick(wakeInterval)
}
