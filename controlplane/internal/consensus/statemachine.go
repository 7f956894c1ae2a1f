package consensus

import (
	"io"

	"github.com/hashicorp/raft"
)

// machineAdapter implements raft.FSM on a StateMachine.
type machineAdapter struct {
	machine StateMachine
	applied *appliedIndex
	commits *lastCommit
	// configured is called with each committed configuration.
	configured func(index uint64, servers raft.Configuration)
}

func (a *machineAdapter) Apply(log *raft.Log) any {
	a.commits.set(log.Index, log.Term)
	result := a.machine.Apply(log.Index, log.Data)
	a.applied.advance(log.Index)
	return result
}

func (a *machineAdapter) Snapshot() (raft.FSMSnapshot, error) {
	return snapshotWriter(a.machine.Snapshot()), nil
}

func (a *machineAdapter) Restore(source io.ReadCloser) error {
	defer source.Close()
	return a.machine.Restore(source)
}

// StoreConfiguration implements raft.ConfigurationStore.
func (a *machineAdapter) StoreConfiguration(index uint64, servers raft.Configuration) {
	a.configured(index, servers)
}

// snapshotWriter implements raft.FSMSnapshot.
type snapshotWriter func(io.Writer) error

func (write snapshotWriter) Persist(sink raft.SnapshotSink) error {
	if err := write(sink); err != nil {
		_ = sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshotWriter) Release() {}
