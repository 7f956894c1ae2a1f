package perkey

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/releases"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// life is the time for which a key is awake, or something else is done with its directory.
type life struct {
	*Keeper
	key    []byte
	slot   api.Slot
	serves bool // its job is to run the key's program
	// isAudit says that its job is to keep the directory of a sleeping key open for an audit. It ends as soon as another life is wanted.
	isAudit bool

	stopping context.Context // ends when the life is to end: no more requests enter
	stop     context.CancelFunc
	hurried  context.Context // ends when the slot has gone, or the sidecar has no time left: the program is killed
	hurry    context.CancelFunc
	ready    chan struct{} // closed when requests may enter
	ended    chan struct{} // closed when the key may have another life
	err      error         // for those who wait for it; written before ended is closed

	// The life's goroutine sets these before ready is closed.
	held    context.Context // keeps the slot; ends only when the sidecar has no time left
	dir     *keydir.Directory
	program *program      // nil: none was started
	run     *releases.Run // nil: its job starts no process
	recipe  recipe

	cutting sync.Mutex
	cutter
	writes writes
	lull   lull

	// The Keeper's lock guards these.
	alive         *process.Process // of the program; nil: none runs
	started       time.Time        // when that was
	resolver      process.Resolver // of the program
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

// begin gives a key that has none a life. The Keeper is locked.
func (k *Keeper) begin(key []byte, slot api.Slot, run func(*life) error) (*life, error) {
	if k.open.Err() != nil {
		return nil, api.NewProblem(api.CodeDraining, "the node is leaving")
	}
	l := &life{Keeper: k, key: []byte(string(key)), slot: slot, ready: make(chan struct{}), ended: make(chan struct{}), unused: make(chan struct{}, 1)}
	l.writes.unanswered = make(map[*visit]time.Time)
	l.stopping, l.stop = context.WithCancel(k.open)
	l.hurried, l.hurry = context.WithCancel(k.patient)
	k.lives[string(key)] = l
	k.running.Go(func() {
		l.err = run(l)
		l.stop()
		l.hurry()
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.lives, string(l.key))
		close(l.ended)
	})
	return l, nil
}

// idleTime returns for how long the program has had nothing to do. That is negative while it starts or works. The Keeper is locked.
func (l *life) idleTime() time.Duration {
	if l.visits > 0 || l.staysAwake || !chans.IsClosed(l.ready) {
		return -1
	}
	return min(time.Since(l.lastUsed), time.Since(l.busyUntil))
}

// holding returns a job that runs while the key's slot is on this node. A planned move has the life stop, and waits for it.
func holding(job func(*life) error) func(*life) error {
	return func(l *life) error {
		node := l.config.Node
		delay, err := node.DelayHandover(l.open, l.key)
		if err != nil {
			return err
		}
		defer delay.End()
		hold, err := node.BeginHold(l.open, l.key)
		if err != nil {
			return err
		}
		defer hold.Release()
		held, abandon := context.WithCancel(context.WithoutCancel(hold.Context()))
		defer abandon()
		defer context.AfterFunc(l.patient, abandon)()
		l.held = held
		moving := hold.Moving()
		l.running.Go(func() { l.watchSlot(delay.Notice(), moving) })
		return job(l)
	}
}

// watchSlot returns when moving is closed, which it is at the end of the life.
func (l *life) watchSlot(notice, moving <-chan struct{}) {
	select {
	case <-notice:
		if chans.IsClosed(l.ready) {
			l.audits.Finish(l.stopping, keystate.Name{Slot: l.slot, Key: l.key})
		}
		l.stop()
		<-moving
	case <-moving:
		l.stop()
	}
	if !l.config.Node.Owns(l.slot) { // otherwise the node stops, and keeps the slot
		l.hurry()
	}
}

// exclusive ends a key's life, and runs a job in the next one. Requests for the key wait meanwhile. When ctx ends, the job is told to stop.
func (k *Keeper) exclusive(ctx context.Context, key []byte, job func(*life) error) error {
	slot, err := k.slotOf(key)
	if err != nil {
		return err
	}
	l, err := k.replaceLife(ctx, key, slot, holding(job))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, l.stop)()
	<-l.ended
	return l.err
}

func (k *Keeper) replaceLife(ctx context.Context, key []byte, slot api.Slot, run func(*life) error) (*life, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.awaited[string(key)]++ // requests do not wake the key in between
	defer func() {
		if k.awaited[string(key)]--; k.awaited[string(key)] == 0 {
			delete(k.awaited, string(key))
		}
	}()
	for l := k.lives[string(key)]; l != nil; l = k.lives[string(key)] {
		if l.serves || l.isAudit {
			l.stop()
		}
		k.mu.Unlock()
		select {
		case <-l.ended:
		case <-ctx.Done():
		}
		if k.mu.Lock(); ctx.Err() != nil {
			return nil, api.NewProblem(api.CodeOwnerTimeout, "the key is still in use; nothing was changed")
		}
	}
	return k.begin(key, slot, run)
}

// interrupting is exclusive for a job that does not wait for a long cut or wake of the key.
func (k *Keeper) interrupting(ctx context.Context, key []byte, job func(*life) error) error {
	k.mu.Lock()
	if l := k.lives[string(key)]; l != nil {
		l.isInterrupted = true
	}
	k.mu.Unlock()
	return k.exclusive(ctx, key, job)
}

// isUnwanted reports whether the work for a key's program is to end. A suspension leaves time for what the program has saved at its end.
func (k *Keeper) isUnwanted(key []byte) bool {
	isSuspended := k.config.Node.CheckSuspended(key) != nil
	k.mu.Lock()
	defer k.mu.Unlock()
	l := k.lives[string(key)]
	return l != nil && l.serves && (l.isInterrupted || l.hurried.Err() != nil || isSuspended && (l.alive != nil || !chans.IsClosed(l.ready)))
}

func (k *Keeper) slotOf(key []byte) (api.Slot, error) {
	view := k.config.Node.View()
	if view == nil {
		return 0, api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
	}
	return view.Slot(key), nil
}

// pause waits, and returns false if ctx ends first.
func pause(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
