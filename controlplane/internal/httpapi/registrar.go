package httpapi

import (
	"context"
	"hash/crc32"
	"maps"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// registrationLanes is how many registrations the log works on at once. Raft sends up to as many entries in one round trip.
const registrationLanes = 64

// registrar gives nodes their sessions with about one entry in the log each, also if they start together, give up, and ask again.
//
// A registration waits in a lane, not in the log, so it can leave when its client does. All registrations of a node share a lane, so a
// repetition sees what the first one has done.
//
// Invariant: no two processes learn the same session. A session is told again only to the process with its nonce or idempotency key.
// Otherwise it is told once.
type registrar struct {
	replica  Replica
	proposer Proposer
	lanes    [registrationLanes]chan struct{} // capacity 1: full while a registration has its turn
	running  atomic.Int64                     // registrations, with those that wait

	mu sync.Mutex
	// untold has the sessions that no process has learned, because its client had left. There is at most one for each registered node.
	untold map[api.NodeID]untoldSession
}

type untoldSession struct {
	asked  api.Registration
	result fsm.Result
}

func newRegistrar(replica Replica, proposer Proposer) *registrar {
	g := &registrar{replica: replica, proposer: proposer, untold: make(map[api.NodeID]untoldSession)}
	for i := range g.lanes {
		g.lanes[i] = make(chan struct{}, 1)
	}
	return g
}

// register returns the result of a registration, which the caller must send to no one but its client. ctx ends when that client leaves.
func (g *registrar) register(ctx context.Context, origin fsm.Origin, asked api.Registration) (fsm.Result, error) {
	isAlone := g.running.Add(1) == 1
	defer g.running.Add(-1)
	if isAlone { // it delays no other one, and its client may have closed only its sending side
		ctx = context.WithoutCancel(ctx)
	}
	if result, isKnown := g.recall(origin, asked); isKnown {
		return g.tellAgain(ctx, origin, asked, result)
	}
	lane := g.lanes[crc32.ChecksumIEEE([]byte(asked.ID))%registrationLanes]
	select {
	case lane <- struct{}{}:
		defer func() { <-lane }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return fsm.Result{}, clientHasLeft()
	}
	if result, isKnown := g.recall(origin, asked); isKnown {
		return g.tellAgain(ctx, origin, asked, result)
	}
	result, err := g.proposer.Propose(ctx, origin, ringstate.Register{Registration: asked})
	return g.tell(ctx, origin, asked, result, err)
}

// tellAgain returns a recalled result. Its version must be as new as that of a new entry: a follower can apply entries before the
// leader, and a node that has seen a newer ring concludes that the members have lost changes.
func (g *registrar) tellAgain(ctx context.Context, origin fsm.Origin, asked api.Registration, result fsm.Result) (fsm.Result, error) {
	err := g.replica.Linearize(ctx)
	if !result.Replayed {
		result.Version = g.replica.State().Version()
	}
	return g.tell(ctx, origin, asked, result, err)
}

// tell returns a result, unless its client has left. err is that of the commit, or of the proof that this member still leads: a former
// leader may recall a session that has ended.
func (g *registrar) tell(ctx context.Context, origin fsm.Origin, asked api.Registration, result fsm.Result, err error) (fsm.Result, error) {
	if ctx.Err() == nil {
		return result, err
	}
	if result.Node != nil && isAnonymous(origin, asked) {
		g.keepUntold(asked, result)
	}
	return fsm.Result{}, clientHasLeft()
}

// isAnonymous reports whether nothing in a request tells its process from another one.
func isAnonymous(origin fsm.Origin, asked api.Registration) bool {
	return asked.Nonce == "" && origin.Key == ""
}

// recall returns the result of a registration that the log has already.
func (g *registrar) recall(origin fsm.Origin, asked api.Registration) (result fsm.Result, isKnown bool) {
	state := g.replica.State()
	if origin.Key != "" {
		stored, _ := state.StoredResult(origin) // the log refuses a key that is used for another request
		if stored == nil {
			return result, false
		}
		return *stored, true
	}
	if origin.BaseChange != 0 {
		return result, false // only the log decides on If-Match
	}
	if asked.Nonce == "" {
		return g.takeUntold(state, asked)
	}
	node := state.Admission().Repeats(asked)
	return fsm.Result{Node: node, Version: state.Version()}, node != nil
}

// keepUntold keeps a session for the next request with the same registration, and forgets those that have ended.
func (g *registrar) keepUntold(asked api.Registration, result fsm.Result) {
	g.mu.Lock()
	defer g.mu.Unlock()
	state := g.replica.State() // under the lock, so that it has all sessions that are kept
	maps.DeleteFunc(g.untold, func(_ api.NodeID, kept untoldSession) bool { return !kept.lasts(state) })
	g.untold[asked.ID] = untoldSession{asked, result}
}

// takeUntold returns the session that was kept for a registration, at most once.
func (g *registrar) takeUntold(state *fsm.State, asked api.Registration) (result fsm.Result, isKnown bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	kept, isKept := g.untold[asked.ID]
	if !isKept || !kept.lasts(state) || !reflect.DeepEqual(kept.asked, asked) {
		return result, false
	}
	delete(g.untold, asked.ID)
	return kept.result, true
}

// lasts reports whether the node still has the session, and is not down.
func (u untoldSession) lasts(state *fsm.State) bool {
	node := state.Nodes.Get(u.asked.ID)
	return node != nil && node.Session == u.result.Node.Session && node.Status != api.NodeDown
}

func clientHasLeft() *api.Problem {
	return api.NewProblem(api.CodeOverloaded, "the connection was closed while the registration waited beside others").
		WithNext("send it again, and keep the connection open")
}
