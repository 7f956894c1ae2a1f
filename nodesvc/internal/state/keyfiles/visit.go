package keyfiles

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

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
	hasHead   bool // the final response has begun
	hadOthers bool // it has waited for some

	// The Keeper's lock guards these.
	commits uint64 // of the key, when it entered
	failure error
	lost    error // says that its writes to another key were set aside
	// others are the other keys whose files have changed before the response: true if no other request can have done that.
	others map[string]bool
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
	if v.keeper.answering[v] = true; v.key != nil {
		v.key.visits[v], v.commits = true, v.key.commits
	}
	return nil
}

// isOf reports whether the request has entered a key.
func (v *visit) isOf(k *key) bool { return v.key == k }

// mayWrite reports whether the request is not safe, and its response has not begun. The Keeper is locked.
func (v *visit) mayWrite() bool { return v.keeper.answering[v] && !v.request.IsSafe() }

// Head implements gate.Visit.
func (v *visit) Head(status int, _ http.Header) int {
	v.hasHead = true
	v.work.Respond(!v.request.IsSafe() || status == http.StatusSwitchingProtocols)
	return 0
}

// Settle implements gate.Visit. The keeper of the databases confirms that the node still serves the key.
func (v *visit) Settle([]byte) (err error) {
	v.keeper.tree.Verify()
	v.keeper.mu.Lock()
	others, begun := maps.Clone(v.others), uint64(0)
	if v.key != nil {
		begun = v.key.begun
	}
	if v.hasHead { // after an interim response, the service goes on
		delete(v.keeper.answering, v)
	}
	v.keeper.mu.Unlock()
	if v.key != nil {
		err = v.key.settle(v.held, begun)
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if otherErr := v.settleOther(name); err == nil && others[name] {
			err = otherErr
		}
	}
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	if v.hasHead && v.others != nil {
		v.others, v.hadOthers = nil, true
	}
	return cmp.Or(v.failure, err, v.lost)
}

// settleOther returns when the changes of a key for which no request holds the slot are replicated or set aside. It may leave
// stray removals to the background.
func (v *visit) settleOther(name string) error {
	other := v.keeper.useKey(name)
	defer other.release()
	v.keeper.mu.Lock()
	hasStray := other.hasStray
	v.keeper.mu.Unlock()
	if hasStray && (v.request.IsSafe() || !other.awaitQuiet(otherWaitMax)) {
		return nil
	}
	other.turn.Lock()
	isChanged, err := other.pending().exists(), other.served
	other.turn.Unlock()
	if isChanged {
		return other.work()
	}
	return err
}

// Replicated implements gate.Visit. What is written and not replicated yet counts, because it is not undone.
func (v *visit) Replicated() bool {
	v.keeper.tree.Drain()
	v.keeper.mu.Lock()
	defer v.keeper.mu.Unlock()
	hasOwn := v.key != nil && (v.key.commits != v.commits || v.key.change.exists() || v.key.isInRound)
	return hasOwn || len(v.others) > 0 || v.hadOthers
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
	if v.work.End(); v.key != nil && outcome != gate.NotSent && !v.hasHead {
		v.keeper.unfinished.Add(v.key.name)
	}
	v.keeper.mu.Lock()
	delete(v.keeper.answering, v)
	if v.key != nil {
		delete(v.key.visits, v)
		v.key.lastUsed = time.Now()
	}
	v.keeper.mu.Unlock()
	if v.key != nil {
		v.key.release()
	}
}
