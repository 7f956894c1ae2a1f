package perkey

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

// roster knows the activations of all keys, their visits and programs, and which keys back off. It begins each activation.
//
// One lock guards all keys, and only the methods of the roster take it. A cut takes it too (isUnwanted), so the roster
// never waits for a cut.
type roster struct {
	config  *Config
	life    *lifetime
	cutters *cutters
	// serve is the job of an activation that runs the key's program.
	serve     func(*activation, wakeup) error
	measuring chan struct{} // has one after a program has started

	mu          sync.Mutex
	activations map[string]*activation // by key
	tokens      map[string]*activation // by the token of their program or command
	awaited     map[string]int         // how many jobs of operators wait for a key
	backoffs    map[string]backoff     // of the keys whose programs have crashed
	memoryOfAll uint64                 // bytes
}

// entry is what the roster knows of an activation. The roster's lock guards it.
type entry struct {
	alive         *program.Program // nil: none runs
	memory        uint64           // bytes of the program
	measuredAt    time.Time
	hasSuccessor  bool // another key waits for its end, to take its place
	isInterrupted bool // see roster.interrupt
	staysAwake    bool // it is never idle
	isOnlyForJob  bool // all its requests were those of jobs
	visits        int  // that have begun, also those that wait for the start
	lastUsed      time.Time
	busyUntil     time.Time // with a request whose client has gone
	lastSocket    time.Time // when one was closed
}

func newRoster(config *Config, life *lifetime) *roster {
	return &roster{
		config: config, life: life, measuring: make(chan struct{}, 1),
		activations: make(map[string]*activation), tokens: make(map[string]*activation),
		awaited: make(map[string]int), backoffs: make(map[string]backoff),
	}
}

// close has all activations stop. None begins afterwards.
func (r *roster) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.life.close()
}

// begin gives a key that has none an activation. The roster is locked.
func (r *roster) begin(key []byte, slot api.Slot, kind kind, job job) (*activation, error) {
	if r.life.open.Err() != nil {
		return nil, api.NewProblem(api.CodeDraining, "the node is leaving")
	}
	a := &activation{
		config: r.config, key: []byte(string(key)), slot: slot, kind: kind,
		ready: make(chan struct{}), ended: make(chan struct{}), hasShell: make(chan struct{}), unused: make(chan struct{}, 1),
	}
	a.files = r.cutters.newCutter(a)
	a.stopping, a.stop = context.WithCancel(r.life.open)
	a.hurried, a.hurry = context.WithCancel(r.life.patient)
	r.activations[string(key)] = a
	r.life.running.Go(func() {
		a.err = job(a)
		a.stop()
		a.hurry()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.activations, string(a.key))
		close(a.ended)
	})
	return a, nil
}

// isFree reports whether a key has no activation, and no job waits for it. The roster is locked.
func (r *roster) isFree(key []byte) bool {
	return r.activations[string(key)] == nil && r.awaited[string(key)] == 0
}

// of returns the activation of a key, or nil.
func (r *roster) of(key []byte) *activation {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.activations[string(key)]
}

// matching returns the activations of which a test holds. The test must not wait.
func (r *roster) matching(test func(*activation) bool) (found []*activation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.activations {
		if test(a) {
			found = append(found, a)
		}
	}
	return found
}

// replace ends a key's activation, and begins one for a job. Requests do not wake the key in between.
func (r *roster) replace(ctx context.Context, key []byte, slot api.Slot, job job) (*activation, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaited[string(key)]++
	defer func() {
		r.awaited[string(key)]--
		if r.awaited[string(key)] == 0 {
			delete(r.awaited, string(key))
		}
	}()
	for a := r.activations[string(key)]; a != nil; a = r.activations[string(key)] {
		if a.serves() || a.givesWay() {
			a.stopFor("an operator changes or restarts the key, or runs a command")
		}
		hasShell := a.hasShell
		if a.stopping.Err() != nil {
			hasShell = nil
		}
		r.mu.Unlock()
		select {
		case <-a.ended:
		case <-ctx.Done():
		case <-hasShell:
			r.mu.Lock()
			return nil, errShell
		}
		r.mu.Lock()
		if ctx.Err() != nil {
			return nil, api.NewProblem(api.CodeOwnerTimeout, "the key is still in use; nothing was changed")
		}
	}
	return r.begin(key, slot, kindJob, job)
}

// interrupt has a long cut or wake of a key end early.
func (r *roster) interrupt(key []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.activations[string(key)]; a != nil {
		a.entry.isInterrupted = true
	}
}

// isUnwanted reports whether the work for a key's program is to end. A suspension leaves time for what the program has saved at its end.
func (r *roster) isUnwanted(key []byte) bool {
	isSuspended := r.config.Node.Restrictions.CheckSuspended(key) != nil
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.activations[string(key)]
	if a == nil || !a.serves() {
		return false
	}
	if a.entry.isInterrupted || a.hurried.Err() != nil {
		return true
	}
	hasRunAndEnded := a.entry.alive == nil && chans.IsClosed(a.ready)
	return isSuspended && !hasRunAndEnded
}

// endShell has a key's shell killed, if it has one.
func (r *roster) endShell(key []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.activations[string(key)]; a != nil && chans.IsClosed(a.hasShell) {
		a.stopFor("the key is being restarted, replaced or deleted")
	}
}

// whileAsleep runs a job in an activation of its own, unless the key has one. Requests for the key wait meanwhile.
func (r *roster) whileAsleep(slot api.Slot, key []byte, job job) error {
	var a *activation
	r.mu.Lock()
	if r.activations[string(key)] == nil {
		a, _ = r.begin(key, slot, kindJob, job)
	}
	r.mu.Unlock()
	if a == nil {
		return nil
	}
	<-a.ended
	return a.err
}

// forAudit returns the activation in which an audit may take a step, or nil. It begins one with a job if the key is free.
func (r *roster) forAudit(key []byte, slot api.Slot, job job) (a *activation, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a = r.activations[string(key)]
	if r.isFree(key) {
		a, err = r.begin(key, slot, kindAudit, job)
	}
	if a == nil {
		return nil, err
	}
	if a.kind == kindEviction {
		a.stop()
	}
	if a.givesWay() || chans.IsClosed(a.ready) {
		return a, nil
	}
	return nil, nil
}

// forEviction begins an activation with a job if the key is free. Otherwise it returns nil.
func (r *roster) forEviction(key []byte, slot api.Slot, job job) (a *activation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isFree(key) {
		a, _ = r.begin(key, slot, kindEviction, job)
	}
	return a
}

// forErasure returns the activation of a key. If the key has none, it begins one with a job.
func (r *roster) forErasure(key []byte, slot api.Slot, job job) (a *activation, isNew bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a = r.activations[string(key)]
	if a == nil {
		a, err = r.begin(key, slot, kindJob, job)
		return a, true, err
	}
	if a.givesWay() {
		a.stop()
	}
	return a, false, nil
}
