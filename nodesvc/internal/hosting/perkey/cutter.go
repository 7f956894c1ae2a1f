package perkey

import (
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// cutters is what the cutters of all keys share.
type cutters struct {
	config *Config
	life   *lifetime
	dirs   *keydir.Host
	audits *audit.Queue
	disk   disk
	losses *losses
	growth *growthGuard
	habits *saveHabits

	cuts, undone atomic.Uint64
}

// cutter owns a key's directory during one activation: it places the directory, replicates its changes in cuts, and closes it or undoes
// the last changes. Responses that wait at the same time share a cut.
type cutter struct {
	shared     *cutters
	config     *Config
	activation *activation
	key        []byte
	slot       api.Slot

	// The activation's goroutine sets these before requests may enter. In an audit, the lock guards dir.
	dir     *keydir.Directory // nil: it is not placed
	program *program.Program  // nil: none was started

	begun         atomic.Uint64 // cuts
	commits       atomic.Uint64 // that have replicated something, or may have
	awaiting      atomic.Int64  // calls of settle and settleRead
	awaitingTimes atomic.Int64  // calls of settle
	confirming    atomic.Int64  // responses that may acknowledge a write, and wait for a cut
	failure       atomic.Pointer[failure]
	// received counts the bytes of requests' bodies. covered is its value at the beginning of the last cut that has succeeded.
	received, covered atomic.Int64

	// A cut depends on what is in the program. Visits keep these up to date.
	purposes purposes
	writes   writes
	turns    uploadTurns
	lull     lull
	guests   atomic.Int32 // operators' commands that run beside the program

	observing sync.Once
	lateSaves *lateSaves // of the program, see observer

	mu       sync.Mutex // is locked during a cut
	last     outcome    // of the cut that has begun last
	isClosed bool       // the directory is
	hasAsked bool       // whether the key may grow
	sleptAt  time.Time  // of a directory that an audit has opened
}

type outcome struct {
	isReplicated bool
	err          error
}

// failure says why the program is killed, and what it has written since the last cut is undone.
type failure struct {
	error
	isTold bool // a request that may have made these writes gets the error
}

func (s *cutters) newCutter(a *activation) *cutter {
	c := &cutter{shared: s, config: s.config, activation: a, key: a.key, slot: a.slot}
	c.writes.unanswered = make(map[*visit]time.Time)
	c.turns.requests = &c.writes
	return c
}

// place puts the directory of an existing key in place.
func (c *cutter) place() (err error) {
	if err := c.shared.losses.returnVanished(c.activation); err != nil {
		return problemOf(err)
	}
	c.shared.losses.forget(c.key)
	c.dir, err = c.shared.dirs.Place(c.slot, c.key)
	if errors.Is(err, localdirs.ErrInterrupted) {
		return c.config.errStarting()
	} else if err != nil {
		c.config.Logger.Error("cannot put a key's directory in place", "key", string(c.key), "error", err)
		if problem := problemOf(err); problem.Code != api.CodeWriteUndone {
			return problem
		}
		return api.NewProblem(api.CodeServiceUnhealthy, "cannot put the key's directory in place; the node's log says why")
	}
	if c.dir.IsSandboxed() && !c.config.Sandbox {
		c.dir.Sleep()
		return errNoSandbox
	}
	return nil
}

// fail kills the program, unless the activation has failed before.
func (c *cutter) fail(err error, isTold bool) {
	isFirst := c.failure.CompareAndSwap(nil, &failure{err, isTold})
	if isFirst && c.program != nil {
		c.program.Signal(syscall.SIGKILL)
	}
	if isFirst && c.activation.serves() {
		c.shared.growth.noteFailure(c.slot, c.key, err)
	}
	c.activation.stop()
}

// failed returns the reason for which the last writes are undone, or nil.
func (c *cutter) failed() error {
	if failed := c.failure.Load(); failed != nil {
		return failed.error
	}
	return nil
}

// failureKind returns what package decide needs to know of the failure.
func (c *cutter) failureKind() decide.Failure {
	switch err := c.failed(); {
	case err == nil:
		return decide.NoFailure
	case errors.Is(err, errCrashed):
		return decide.CrashFailure
	default:
		return decide.OtherFailure
	}
}

// failStart replaces the reason after a start has failed. The requests that have waited are told.
func (c *cutter) failStart(cause error) { c.failure.Store(&failure{cause, true}) }

// failIfOutdated ends a program whose state was replaced in the store, as by a restore.
func (c *cutter) failIfOutdated() {
	if err := c.dir.Check(); err != nil {
		c.fail(err, false)
	}
}

// isCutting reports whether a cut runs. It may have paused the program, or locked its database.
func (c *cutter) isCutting() bool {
	if !c.mu.TryLock() {
		return true
	}
	c.mu.Unlock()
	return false
}

// betweenCuts calls do while no cut runs.
func (c *cutter) betweenCuts(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}
