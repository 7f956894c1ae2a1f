package sqlite

import (
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// A deletion may be the beginning of rm -r of the whole directory, which must not reach the replicas. So it waits for those that follow it.
// It is a stray unless an unsafe request for its key explains it.
const (
	// A wave ends when no deletion has followed for a while. That is longer for several, for more than fewMax, and with strays.
	quietLone    = 5 * time.Millisecond
	quietSeveral = 25 * time.Millisecond
	quietStray   = 100 * time.Millisecond
	quietMany    = time.Second
	fewMax       = 16
	// Responses wait for the first waveWait of a wave. After waveMax it ends, because a job may never stop deleting.
	waveWait = 5 * time.Second
	waveMax  = time.Minute
)

var errDeleting = fmt.Errorf("%w, or other databases are being deleted", dbdisk.ErrBusy)

// wave is deletions that follow each other. The Replicator's lock guards it until it is over.
type wave struct {
	began, end time.Time
	strayedAt  time.Time           // zero: it has no strays
	deleted    map[string]deletion // by path
	isOver     bool
	checked    sync.Once
}

// deletion is a database that has left its path.
type deletion struct {
	name    keystate.Name
	isInUse bool // a request for its key was in the service that had entered during the wave
}

// isOpen reports whether the next deletion joins the wave, which may be nil.
func (w *wave) isOpen() bool {
	return w != nil && !w.isOver && time.Since(w.end) <= waveWait
}

// extend sets the end of the wave after a deletion. Those that requests explain do not keep it going for long.
func (w *wave) extend(now time.Time) {
	quiet, last := quietLone, w.began
	switch hasStrays := !w.strayedAt.IsZero(); {
	case hasStrays && len(w.deleted) > fewMax:
		quiet, last = quietMany, w.strayedAt
	case hasStrays:
		quiet, last = quietStray, w.strayedAt
	case len(w.deleted) > fewMax:
		quiet = quietStray
	case len(w.deleted) > 1:
		quiet = quietSeveral
	}
	w.end = now.Add(min(quiet, quietMany-now.Sub(last), waveMax-now.Sub(w.began)))
}
