package keyfiles

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// Options implements gate.Keeper.
func (*Keeper) Options() gate.Options { return gate.Options{} }

// Begin implements gate.Keeper.
func (k *Keeper) Begin(r *gate.Request) (gate.Visit, error) {
	if r.Key != nil {
		if err := k.config.Pattern.check(string(r.Key)); err != nil {
			return nil, err
		}
	}
	return &visit{keeper: k, request: r, undone: make(chan struct{})}, nil
}

// visit is a request, a stream or a socket that is in the service. It implements gate.Visit.
type visit struct {
	keeper    *Keeper
	request   *gate.Request
	key       *key // nil: the request has none, or has not entered
	held      context.Context
	undone    chan struct{}
	work      *work
	hasHead   bool                 // the final response has begun
	isWrite   bool                 // it, or what follows it, may acknowledge a write
	inService *crosswrites.Request // nil: it has not entered

	// The Keeper's lock guards these.
	commits      uint64 // of the key, when it entered
	entered      uint64 // the Keeper's clock then
	settled      uint64 // and when Settle was last called
	isAnswering  bool   // no response has settled yet, except interim ones
	isConfirming bool   // it may acknowledge a write, and waits for a round
	failure      error
}

// Enter implements gate.Visit. The key's directory exists afterwards.
func (v *visit) Enter(held context.Context) error {
	v.keeper.tree.Verify() // earlier writes are not those of this request
	if v.held = held; v.request.Key != nil {
		v.key = v.keeper.useKey(string(v.request.Key))
		v.key.turn.Lock()
		defer v.key.turn.Unlock()
		if dir := v.key.dir; dir != nil && !v.request.IsSafe() && (dir.Recheck() || v.key.witness.HasIdleWrite()) {
			_ = v.key.serve(held) // after a refusal, the files are put back below
		}
		if err := v.key.admit(held); err != nil {
			return err
		}
		v.work = v.key.witness.Begin()
	}
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	v.inService = v.keeper.crossWrites.Enter(v.request.Key)
	v.entered, v.settled, v.isAnswering = v.keeper.clock, v.keeper.clock, true
	if v.key != nil {
		v.key.visits[v], v.commits = true, v.key.commits
	}
	return nil
}

// mayWrite reports whether the request is not safe, and its response has not begun. The Keeper is locked.
func (v *visit) mayWrite() bool { return v.isAnswering && !v.request.IsSafe() }

// Head implements gate.Visit.
func (v *visit) Head(status int, _ http.Header) int {
	v.hasHead = true
	v.isWrite = !v.request.IsSafe() || status == http.StatusSwitchingProtocols
	v.work.Respond(v.isWrite)
	return 0
}

// Settle implements gate.Visit. The keeper of the databases confirms that the node still serves the key.
func (v *visit) Settle([]byte) (err error) {
	v.keeper.tree.Verify()
	v.inService.BeginWait()
	v.keeper.mu.Lock()
	others, begun := v.hurryOthers(), uint64(0)
	if v.key != nil {
		begun, v.isConfirming = v.key.begun, v.isWrite
	}
	v.isAnswering = !v.hasHead // after an interim response, the service goes on
	v.keeper.mu.Unlock()
	if v.key != nil {
		err = v.key.settle(v.held, begun)
	}
	others.Wait()
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	v.isConfirming = false
	return cmp.Or(v.failure, err, v.inService.Err())
}

// Replicated implements gate.Visit. What is written and not replicated yet counts, because it is not undone.
func (v *visit) Replicated() bool {
	v.keeper.tree.Drain()
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	hasOwn := v.key != nil && (v.key.commits != v.commits || v.key.change.exists() || v.key.isInRound)
	return hasOwn || v.keeper.lastUnclaimed > v.entered
}

// Undone implements gate.Visit.
func (v *visit) Undone() <-chan struct{} { return v.undone }

// LastWrite implements gate.Visit.
func (v *visit) LastWrite() time.Time {
	if v.key == nil {
		return time.Time{}
	}
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	return v.key.lastWrite
}

// Leave implements gate.Visit.
func (v *visit) Leave(outcome gate.Outcome) {
	v.work.End()
	if outcome != gate.NotSent && !v.hasHead && !v.request.IsSafe() {
		v.inService.MarkUnfinished()
	}
	if v.inService != nil {
		v.inService.Leave()
	}
	v.keeper.mu.Lock()
	if v.key != nil {
		delete(v.key.visits, v)
		v.key.lastUsed = time.Now()
	}
	v.keeper.mu.Unlock()
	if v.key != nil {
		v.key.release()
	}
}
