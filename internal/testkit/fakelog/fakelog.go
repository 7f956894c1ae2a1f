// Package fakelog applies commands to the control plane's state without Raft, for tests.
package fakelog

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// Founding returns the first command of a small cluster of state none, at level 1. A test may change it before New.
func Founding() fsm.Bootstrap {
	return fsm.Bootstrap{Cluster: "00112233445566778899aabbccddeeff", Level: 1, Settings: api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}}
}

// Log has the state after all commands so far. It is safe for concurrent use.
type Log struct {
	t testing.TB

	mu      sync.Mutex
	state   *fsm.State
	changed chan struct{}
}

// New returns a log whose cluster is founded.
func New(t testing.TB, founding fsm.Bootstrap) *Log {
	t.Helper()
	l := &Log{t: t, state: fsm.New(), changed: make(chan struct{})}
	l.Apply(founding)
	return l
}

// State returns the current state.
func (l *Log) State() *fsm.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// Changed returns a channel that is closed when there is a newer state.
func (l *Log) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// Apply applies a command of the operator ann, which must be accepted.
func (l *Log) Apply(command fsm.Command) fsm.Result {
	l.t.Helper()
	result, err := l.Propose(l.t.Context(), fsm.By("ann"), command)
	if err != nil {
		l.t.Fatalf("%T: %v", command, err)
	}
	return result
}

// Propose applies a command as the leader does, and returns the problem if the command is refused.
func (l *Log) Propose(_ context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	entry, err := fsm.Encode(fsm.At(time.Now(), origin), command)
	if err != nil {
		return fsm.Result{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	next, result, err := fsm.Apply(l.state, l.state.Index+1, entry)
	if err != nil {
		return fsm.Result{}, err
	}
	l.state = next
	close(l.changed)
	l.changed = make(chan struct{})
	if result.Problem != nil {
		return fsm.Result{}, result.Problem
	}
	return result, nil
}
