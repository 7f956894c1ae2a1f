package controlplane

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/internal/control/fsm"
)

// stateMachine holds the replicated state of all services.
type stateMachine struct {
	cluster atomic.Pointer[fsm.Cluster]
	// first has the first service's state. That changes with each entry of the log, because it has the log's index.
	first *stateCell
	// fail stops the member. It is called when a log entry cannot be applied, because the member's state would then differ
	// from the others'.
	fail   func(error)
	broken error

	mu    sync.Mutex
	cells map[uint64]*stateCell // by fsm.State.Founded
}

func newMachine(fail func(error)) *stateMachine {
	m := &stateMachine{fail: fail}
	m.setCluster(fsm.NewCluster(fsm.New()))
	m.first = m.cellOf(0)
	return m
}

// Apply implements consensus.StateMachine.
func (m *stateMachine) Apply(index uint64, entry []byte) any {
	if m.broken != nil {
		return m.broken
	}
	next, result, err := m.cluster.Load().Apply(index, entry)
	if err != nil {
		m.broken = fmt.Errorf("cannot apply log entry %d: %w", index, err)
		m.fail(m.broken)
		return m.broken
	}
	m.setCluster(next)
	return result
}

func (m *stateMachine) setCluster(cluster *fsm.Cluster) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cluster.Store(cluster)
	cells := make(map[uint64]*stateCell, len(cluster.All()))
	for _, state := range cluster.All() {
		cell := m.cells[state.Founded]
		if cell == nil {
			cell = &stateCell{changed: make(chan struct{})}
		}
		cell.set(state)
		cells[state.Founded] = cell
	}
	m.cells = cells
}

// cellOf returns the cell of a service, or nil if it has been removed.
func (m *stateMachine) cellOf(founded uint64) *stateCell {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cells[founded]
}

// Snapshot implements consensus.StateMachine. A fsm.Cluster never changes, so the pointer is the snapshot.
func (m *stateMachine) Snapshot() func(io.Writer) error {
	if broken := m.broken; broken != nil {
		return func(io.Writer) error { return broken }
	}
	return m.cluster.Load().Encode
}

// Restore implements consensus.StateMachine.
func (m *stateMachine) Restore(source io.Reader) error {
	cluster, err := fsm.DecodeCluster(source)
	if err != nil {
		return err
	}
	m.setCluster(cluster)
	return nil
}

// stateCell holds the state of one service, and wakes the goroutines that wait for it to change. It keeps the last state of a removed service.
type stateCell struct {
	state atomic.Pointer[fsm.State]

	mu      sync.Mutex
	changed chan struct{}
}

func (c *stateCell) set(state *fsm.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.Swap(state) != state {
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// State is the replicated state as far as this member has applied it.
func (c *stateCell) State() *fsm.State { return c.state.Load() }

// Changed is closed when State returns a newer state than at the time of the call. Take the channel before you read the state, or you may
// miss a change.
func (c *stateCell) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}
