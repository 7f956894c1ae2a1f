package perkey

import (
	"context"
	"iter"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
	"github.com/stead-io/stead/nodesvc/keystate"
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
	keeper *Keeper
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
	held    context.Context  // keeps the slot; ends only when the sidecar has no time left
	program *program.Program // nil: none was started
	release *releases.Run    // nil: its job starts no process
	recipe  program.Recipe
	stalls  *stall.Watch    // nil: no program has become ready
	meter   *keyusage.Meter // nil in an audit
	log     keylog.Log
	crash   error // of the program; nil: it has not failed

	entry entry // only the roster uses it
}

func (a *activation) serves() bool { return a.kind == kindServe }

// givesWay reports whether the activation ends as soon as another one is wanted.
func (a *activation) givesWay() bool { return a.kind == kindAudit || a.kind == kindEviction }

// holding returns a job that runs while the key's slot is on this node. A planned move has the activation stop, and waits for it.
func holding(job job) job {
	return func(a *activation) error {
		node := a.config.Node
		delay, err := node.DelayHandover(a.keeper.life.open, a.key)
		if err != nil {
			return err
		}
		defer delay.End()
		hold, err := node.BeginHold(a.keeper.life.open, a.key)
		if err != nil {
			return err
		}
		defer hold.Release()
		held, abandon := context.WithCancel(context.WithoutCancel(hold.Context()))
		defer abandon()
		defer context.AfterFunc(a.keeper.life.patient, abandon)()
		a.held = held
		moving := hold.Moving()
		a.keeper.life.running.Go(func() { a.watchSlot(delay.Notice(), moving) })
		return job(a)
	}
}

// watchSlot returns when moving is closed, which it is at the end of the activation.
func (a *activation) watchSlot(notice, moving <-chan struct{}) {
	select {
	case <-notice:
		if chans.IsClosed(a.ready) {
			a.keeper.audits.Finish(a.stopping, keystate.Name{Slot: a.slot, Key: a.key})
		}
		a.stopFor("the key moves to another node")
		<-moving
	case <-moving:
		a.stopFor("the key moves to another node")
	}
	if !a.config.Node.Owns(a.slot) { // otherwise the node stops, and keeps the slot
		a.hurry()
	}
}

// exclusive ends a key's activation, and runs a job in the next one. Requests for the key wait meanwhile. When ctx ends, the job is told to stop.
func (k *Keeper) exclusive(ctx context.Context, key []byte, job job) error {
	slot, err := k.slotOf(key)
	if err != nil {
		return err
	}
	a, err := k.roster.replace(ctx, key, slot, recorded(fulldisk.IsFreeing(ctx), job))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, a.stop)()
	<-a.ended
	return a.err
}

// interrupting is exclusive for a job that does not wait for a long cut or wake of the key, and ends its shell.
func (k *Keeper) interrupting(ctx context.Context, key []byte, job job) error {
	k.roster.interrupt(key)
	k.roster.endShell(key)
	return k.exclusive(ctx, key, job)
}

func (k *Keeper) slotOf(key []byte) (api.Slot, error) {
	view := k.config.Node.View()
	if view == nil {
		return 0, api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
	}
	return view.Slot(key), nil
}

func (a *activation) update(held context.Context, records iter.Seq2[[]byte, error]) error {
	return a.config.Node.UpdateParts(held, a.key, a.config.Store.Stamped(a.slot, a.key, records))
}
