package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"

	"github.com/stead-io/stead/api"
)

// continueArchive gives a new generation an archive of its own, because the former one may have catalogs that the state does not know
// of. What the cluster has done to its archive after the snapshot stays. Two clusters that restore one snapshot get different IDs,
// because their members have.
func (t *txn) continueArchive(from *State) {
	all, parent := &t.state.archives, from.Archive()
	if was := t.before.archives; t.before.Cluster == from.Cluster && (was.Current != nil || was.Former != nil) {
		parent = was.Current
	} else {
		t.retireArchive(was.Current, false)
		t.inheritArchives(from)
	}
	t.retireArchive(parent, true)
	if all.Current = nil; t.before.Cluster != from.Cluster {
		all.Backup = from.archives.Backup
	}
	if parent == nil {
		return
	}
	sum := sha256.Sum256(fmt.Append(nil, parent.ID, t.before.Cluster, t.state.Members, t.state.Generation, t.state.Index, t.header.Time))
	all.Current = &Archive{
		ArchiveSettings: parent.ArchiveSettings, Enabled: t.header.Time, Versioned: parent.Versioned, Revision: t.state.Index,
	}
	all.Current.ID, all.Current.Parent = hex.EncodeToString(sum[:8]), parent.ID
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
		hasChanged = hasChanged || was.jobs.Newest != next.jobs.Newest || !isShared(was.placement.Pins, next.placement.Pins) ||
			!isShared(was.erasures.Records, next.erasures.Records) || !isShared(was.archives.Former, next.archives.Former)
	}
	if hasChanged {
		t.editArchive().Revision = next.Index
	}
}

// isShared reports whether a command has left a list as it was: one that changes it makes a copy.
func isShared[T any](was, is []T) bool {
	return len(was) == len(is) && (len(was) == 0 || &was[0] == &is[0])
}

// ForArchive returns the state without what a rebuild does not use and a node may not read: jobs, and the keys of erasures and changes.
// Nodes know the hash key and the limits of keys anyway.
func (s *State) ForArchive() *State {
	lean := *s
	lean.versions, lean.history = sharedList[*versionRecord]{}, 0
	lean.results, lean.deliveries = sharedList[*keyedResult]{}, nil
	lean.jobs, lean.erasures, lean.keys.Records = jobList{Newest: s.jobs.Newest}, erasures{}, nil
	for _, record := range s.erasures.Records {
		nameless := *record
		nameless.Key, lean.erasures.Records = "", append(lean.erasures.Records, &nameless)
	}
	if lean.archives.Current != nil {
		lean.archives.Current = new(*s.archives.Current)
		lean.archives.Current.Summary, lean.archives.Current.Drills = nil, nil
	}
	lean.changes = slices.Clone(s.changes)
	for i, change := range lean.changes {
		lean.changes[i] = change.withoutKeys()
	}
	return &lean
}
