package fsm

import (
	"reflect"
	"slices"

	"github.com/stead-io/stead/api"
)

// An archive has a snapshot of the state, from which a cluster can be rebuilt.

// ForArchive returns the state without what a rebuild does not use and a node may not read: jobs, and the keys of erasures and changes.
// Nodes know the hash key and the limits of keys anyway.
func (s *State) ForArchive() *State {
	lean := *s
	lean.versions = versionLog{}
	lean.results, lean.deliveries, lean.keys.Records = resultList{}, nil, nil
	lean.changes.list = slices.Clone(s.changes.list)
	for i, change := range lean.changes.list {
		lean.changes.list[i] = change.withoutKeys()
	}
	for p := range lean.parts.all() {
		p.redact()
	}
	return &lean
}

// reviseArchive gives the archive a new revision if the command has changed what a rebuild needs.
func (t *txn) reviseArchive() {
	was, next := t.before, &t.state
	if next.Archive() == nil {
		return
	}
	hasChanged := was.keys.Revision != next.keys.Revision || was.kind != next.kind || was.Level != next.Level ||
		!reflect.DeepEqual(was.Settings, next.Settings)
	if next.Level >= api.RecoveryLevel {
		for p := range next.parts.all() {
			hasChanged = hasChanged || p.needsArchiving(was)
		}
	}
	if hasChanged {
		next.parts.Archives.edit().Revision = next.Index
	}
}

// WithKnowledgeOf returns the state of an earlier archive with the erasures, the archives and the numbers of jobs that a later one knows.
func (s *State) WithKnowledgeOf(later *State) *State {
	t := newTxn(s, s.Index, Header{Time: later.Clock})
	t.state.parts.Archives.learn(t, later)
	t.state.parts.Erasures.learn(t, later)
	t.state.parts.Jobs.Newest = max(s.parts.Jobs.Newest, later.parts.Jobs.Newest)
	return t.newState()
}
