package fsm

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// An archive has a snapshot of the state, from which a cluster can be rebuilt.

// CheckArchivable returns a problem unless the cluster can have an archive.
func (s *State) CheckArchivable() *api.Problem {
	return cmp.Or(archives.CheckCluster(&s.Info), newTxn(s, s.Index, Header{}).tenants.CheckKeyRecords())
}

// ForArchive returns the state without what a rebuild does not use and a node may not read: jobs, and the keys of erasures and changes.
// Nodes know the hash key and the limits of keys anyway.
func (s *State) ForArchive() *State {
	lean := *s.Alone()
	lean.history = s.history.ForArchive()
	lean.results, lean.deliveries = resultList{}, nil
	lean.Archives.Redact()
	lean.tenants.Redact()
	return &lean
}

// needsArchiving reports whether the command has changed what a rebuild needs.
func (t *txn) needsArchiving() bool {
	was, next := t.before, &t.state
	hasChanged := was.tenants.Suspects.Revision != next.tenants.Suspects.Revision || was.Nodes.ChosenKind() != next.Nodes.ChosenKind() ||
		was.Level != next.Level || !reflect.DeepEqual(was.Settings, next.Settings) || !slices.Equal(was.Routes, next.Routes)
	if hasChanged || next.Level < clusterinfo.RecoveryLevel {
		return hasChanged
	}
	return t.tenants.NeedsArchiving() || next.Archives.NeedsArchiving(&was.Archives) || next.Placement.NeedsArchiving(&was.Placement)
}

// WithKnowledgeOf returns the state of an earlier archive with the erasures, the archives and the numbers of jobs that a later one knows.
func (s *State) WithKnowledgeOf(later *State) *State {
	t := newTxn(s, s.Index, Header{Time: later.Clock})
	t.archives.Learn(&later.Archives)
	t.tenants.Learn(later.Tenants())
	return t.newState()
}
