package perkey

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
)

// job is what the goroutine of an activation does.
type job func(*activation) error

// kind says what an activation is for. It never changes.
type kind int

const (
	kindServe    kind = iota // it runs the key's program
	kindJob                  // it does a job or runs a command for an operator, or sweeps; others wait for its end
	kindAudit                // it keeps the directory of a sleeping key open for an audit
	kindEviction             // it audits the directory of a sleeping key, and removes it. Any other audit ends it
)

// activation is the time for which a key is awake, or something else is done with its directory.
type activation struct {
	config *Config
	files  *cutter
	key    []byte
	slot   api.Slot
	kind   kind

	stopping   context.Context // ends when the activation is to end: no more requests enter
	stop       context.CancelFunc
	hurried    context.Context // ends when the slot has gone, or the sidecar has no time left: the program is killed
	hurry      context.CancelFunc
	stopReason atomic.Pointer[string] // see stopFor
	ready      chan struct{}          // closed when requests may enter
	ended      chan struct{}          // closed when the key may have another activation
	hasShell   chan struct{}          // closed if its job is a Command with IsShell
	unused     chan struct{}          // has one after the last visit has left
	err        error                  // for those who wait for it; written before ended is closed

	// The activation's goroutine sets these before ready is closed.
	held    context.Context // keeps the slot; ends only when the sidecar has no time left
	run     *run            // nil unless it serves
	release *releases.Run   // nil: its job starts no process
	meter   *keyusage.Meter // nil in an audit
	log     keylog.Log

	afterwork afterwork
	entry     entry // only the roster uses it
}

func (a *activation) serves() bool { return a.kind == kindServe }

// givesWay reports whether the activation ends as soon as another one is wanted.
func (a *activation) givesWay() bool { return a.kind == kindAudit || a.kind == kindEviction }

func (a *activation) update(held context.Context, records iter.Seq2[[]byte, error]) error {
	return a.config.Node.UpdateParts(held, a.key, a.config.Store.Stamped(a.slot, a.key, records))
}

// limits returns those of the key. They do not hold for an operator's command.
func (a *activation) limits() (limits api.Limits) {
	if a.serves() {
		limits = a.config.Node.Restrictions.RuleOf(a.key).Limits
	}
	return limits
}

// isImage reports whether the activation runs a container image.
func (a *activation) isImage() bool { return a.release != nil && a.release.Release.Image != nil }

func (a *activation) exists() bool {
	version, _ := a.config.Store.DirectoryVersion(a.slot, a.key) // after an error, the store has failed
	return version > 0
}

func (a *activation) awaitEnd(ctx context.Context) error {
	select {
	case <-a.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stopFor has the activation end, and gives the key's log a reason unless it was to end already.
func (a *activation) stopFor(reason string) {
	if a.stopping.Err() == nil {
		a.stopReason.CompareAndSwap(nil, &reason)
	}
	a.stop()
}

// note adds an event to the key's log. The activation has its release.
func (a *activation) note(event api.KeyLogEvent, format string, args ...any) {
	a.log.Add(api.KeyLogLine{Release: a.release.Release.Number, Event: event, Text: fmt.Sprintf("stead: %.1000s", fmt.Sprintf(format, args...))})
}
