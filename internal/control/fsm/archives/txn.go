// Package archives owns what the replicated state knows of archives and backups: the current archive with its archiver and catalog, the
// former ones, and whether the cluster is being rebuilt from one. It has the commands that change them.
//
// The package never sees a bucket; internal/archive has the format of its objects. It knows nodes and tenants only by the interfaces Nodes
// and Tenants. It is pure.
package archives

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Txn applies one command to the archives. It replaces a list or a map that it changes, because the state before shares them.
type Txn struct {
	Term api.ArchiveTerm // that a BeginArchiveTerm has begun

	info    *clusterinfo.Info
	state   *State
	changes *history.Recorder
	nodes   Nodes
	tenants Tenants
}

// Nodes are the registered nodes.
type Nodes interface {
	Has(api.NodeID) bool
}

// Tenants is what the archive needs of the tenants during a command.
type Tenants interface {
	// CheckKeyRecords returns a problem unless all nodes can replicate the records that an archive needs.
	CheckKeyRecords() *api.Problem
	// UseKeyRecords keeps out the nodes that cannot.
	UseKeyRecords()
	// ArchiveDisabled is called after the current archive has become a former one.
	ArchiveDisabled()
	// ErasedInArchive gets the archiver's confirmations.
	ErasedInArchive([]api.ArchiveErased)
	// ReviseRestrictions makes nodes fetch the restrictions of keys again.
	ReviseRestrictions()
}

// NewTxn returns the transaction of a command, which modifies state.
func NewTxn(info *clusterinfo.Info, state *State, changes *history.Recorder, nodes Nodes, tenants Tenants) Txn {
	return Txn{info: info, state: state, changes: changes, nodes: nodes, tenants: tenants}
}

// Command is a command that changes the archives.
type Command interface {
	apply(t *Txn) *api.Problem
}

// Apply applies a command. If it returns a problem, the caller must discard the state.
func (t *Txn) Apply(command Command) *api.Problem { return command.apply(t) }

// Revise gives the current archive a new revision, because the command has changed what a rebuild needs.
func (t *Txn) Revise() { t.state.edit().Revision = t.info.Index }
