package perkey

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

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

// activation is the time for which a key is awake, or something else is done with its directory.
type activation struct {
	keeper *Keeper
	config *Config
	files  *cutter
	key    []byte
	slot   api.Slot
	serves bool // its job is to run the key's program
	// isAudit says that its job is to keep the directory of a sleeping key open for an audit. It ends as soon as another activation is wanted.
	isAudit    bool
	isEviction bool // after this audit the directory goes. Any other audit ends it too

	stopping   context.Context // ends when the activation is to end: no more requests enter
	stop       context.CancelFunc
	hurried    context.Context // ends when the slot has gone, or the sidecar has no time left: the program is killed
	hurry      context.CancelFunc
	stopReason atomic.Pointer[string] // see stopFor
	ready      chan struct{}          // closed when requests may enter
	ended      chan struct{}          // closed when the key may have another activation
	hasShell   chan struct{}          // closed if its job is a Command with IsShell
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

	// The Keeper's lock guards these.
	alive         *program.Program // nil: none runs
	memory        uint64           // bytes of the program
	measuredAt    time.Time
	hasSuccessor  bool          // another key waits for its end, to take its place
	isInterrupted bool          // see interrupting
	staysAwake    bool          // it is never idle
	isOnlyForJob  bool          // all its requests were those of jobs
	visits        int           // that have begun, also those that wait for the start
	unused        chan struct{} // has one after the last visit has left
	lastUsed      time.Time
	busyUntil     time.Time // with a request whose client has gone
	lastSocket    time.Time // when one was closed
}

// begin gives a key that has none an activation. The Keeper is locked.
func (k *Keeper) begin(key []byte, slot api.Slot, run func(*activation) error) (*activation, error) {
	if k.open.Err() != nil {
		return nil, api.NewProblem(api.CodeDraining, "the node is leaving")
	}
	a := &activation{keeper: k, config: &k.config, key: []byte(string(key)), slot: slot, ready: make(chan struct{}), ended: make(chan struct{}), unused: make(chan struct{}, 1)}
	a.files, a.hasShell = k.cutters.newCutter(a), make(chan struct{})
	a.stopping, a.stop = context.WithCancel(k.open)
	a.hurried, a.hurry = context.WithCancel(k.patient)
	k.activations[string(key)] = a
	k.running.Go(func() {
		a.err = run(a)
		a.stop()
		a.hurry()
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.activations, string(a.key))
		close(a.ended)
	})
	return a, nil
}

// idleTime returns for how long the program has had nothing to do. That is negative while it starts or works. The Keeper is locked.
func (a *activation) idleTime() time.Duration {
	if a.visits > 0 || a.staysAwake || !chans.IsClosed(a.ready) {
		return -1
	}
	return min(time.Since(a.lastUsed), time.Since(a.busyUntil))
}

// holding returns a job that runs while the key's slot is on this node. A planned move has the activation stop, and waits for it.
func holding(job func(*activation) error) func(*activation) error {
	return func(a *activation) error {
		node := a.config.Node
		delay, err := node.DelayHandover(a.keeper.open, a.key)
		if err != nil {
			return err
		}
		defer delay.End()
		hold, err := node.BeginHold(a.keeper.open, a.key)
		if err != nil {
			return err
		}
		defer hold.Release()
		held, abandon := context.WithCancel(context.WithoutCancel(hold.Context()))
		defer abandon()
		defer context.AfterFunc(a.keeper.patient, abandon)()
		a.held = held
		moving := hold.Moving()
		a.keeper.running.Go(func() { a.watchSlot(delay.Notice(), moving) })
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
func (k *Keeper) exclusive(ctx context.Context, key []byte, job func(*activation) error) error {
	slot, err := k.slotOf(key)
	if err != nil {
		return err
	}
	a, err := k.replaceActivation(ctx, key, slot, recorded(fulldisk.IsFreeing(ctx), job))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, a.stop)()
	<-a.ended
	return a.err
}

func (k *Keeper) replaceActivation(ctx context.Context, key []byte, slot api.Slot, run func(*activation) error) (*activation, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.awaited[string(key)]++ // requests do not wake the key in between
	defer func() {
		if k.awaited[string(key)]--; k.awaited[string(key)] == 0 {
			delete(k.awaited, string(key))
		}
	}()
	for a := k.activations[string(key)]; a != nil; a = k.activations[string(key)] {
		if a.serves || a.isAudit {
			a.stopFor("an operator changes or restarts the key, or runs a command")
		}
		hasShell := a.hasShell
		if a.stopping.Err() != nil {
			hasShell = nil
		}
		k.mu.Unlock()
		select {
		case <-a.ended:
		case <-ctx.Done():
		case <-hasShell:
			k.mu.Lock()
			return nil, errShell
		}
		if k.mu.Lock(); ctx.Err() != nil {
			return nil, api.NewProblem(api.CodeOwnerTimeout, "the key is still in use; nothing was changed")
		}
	}
	return k.begin(key, slot, run)
}

// interrupting is exclusive for a job that does not wait for a long cut or wake of the key, and ends its shell.
func (k *Keeper) interrupting(ctx context.Context, key []byte, job func(*activation) error) error {
	k.mu.Lock()
	if a := k.activations[string(key)]; a != nil {
		a.isInterrupted = true
	}
	k.mu.Unlock()
	k.endShell(key)
	return k.exclusive(ctx, key, job)
}

// isUnwanted reports whether the work for a key's program is to end. A suspension leaves time for what the program has saved at its end.
func (k *Keeper) isUnwanted(key []byte) bool {
	isSuspended := k.config.Node.CheckSuspended(key) != nil
	k.mu.Lock()
	defer k.mu.Unlock()
	a := k.activations[string(key)]
	return a != nil && a.serves && (a.isInterrupted || a.hurried.Err() != nil || isSuspended && (a.alive != nil || !chans.IsClosed(a.ready)))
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
