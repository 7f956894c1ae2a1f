package controlplane

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/internal/control/fsm"
)

// stateMachine holds the replicated state and wakes goroutines that wait for it to change.
type stateMachine struct {
	state atomic.Pointer[fsm.State]
	// fail stops the member. It is called when a log entry cannot be applied, because the member's state would then differ
	// from the others'.
	fail func(error)

	mu      sync.Mutex
	changed chan struct{}
	broken  error
}

func newMachine(fail func(error)) *stateMachine {
	m := &stateMachine{fail: fail, changed: make(chan struct{})}
	m.state.Store(fsm.New())
	return m
}

// Apply implements consensus.StateMachine.
func (m *stateMachine) Apply(index uint64, entry []byte) any {
	if m.broken != nil {
		return m.broken
	}
	next, result, err := fsm.Apply(m.state.Load(), index, entry)
	if err != nil {
		m.broken = fmt.Errorf("cannot apply log entry %d: %w", index, err)
		m.fail(m.broken)
		return m.broken
	}
	m.setState(next)
	return result
}

func (m *stateMachine) setState(state *fsm.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Store(state)
	close(m.changed)
	m.changed = make(chan struct{})
}

// Snapshot implements consensus.StateMachine. A fsm.State never changes, so the pointer is the snapshot.
func (m *stateMachine) Snapshot() func(io.Writer) error {
	if broken := m.broken; broken != nil {
		return func(io.Writer) error { return broken }
	}
	return m.state.Load().Encode
}

// Restore implements consensus.StateMachine.
func (m *stateMachine) Restore(source io.Reader) error {
	state, err := fsm.DecodeState(source)
	if err != nil {
		return err
	}
	m.setState(state)
	return nil
}

// changedChan returns a channel that is closed when the state changes. Take the channel before you read the state, or you may
// miss a change.
func (m *stateMachine) changedChan() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}
