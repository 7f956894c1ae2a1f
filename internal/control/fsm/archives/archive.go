package archives

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/sharedlist"
)

// State is what the cluster knows of its archives and backups. Only commands change it.
type State struct {
	Current *Archive            `json:"current,omitempty"` // nil: the archive is off
	Former  []api.FormerArchive `json:"former,omitempty"`  // those with earlier history, the oldest first
	Backup  int64               `json:"backup,omitempty"`  // when the last one was completed, in milliseconds
	// Rebuild says from which archive the cluster is being rebuilt; nil if it is not. It never takes the value of a restored snapshot, so
	// it outlasts the command Rebuild. Snapshots have it in a place of its own.
	Rebuild *api.ArchiveRebuild `json:"-"`
}

// Archive is the archive to which the nodes upload.
type Archive struct {
	api.ArchiveSettings
	Enabled   int64 `json:"enabled"`             // milliseconds
	Versioned bool  `json:"versioned,omitempty"` // the bucket keeps what is deleted
	// Revision is the log index of the last change to what a rebuild takes from a snapshot.
	Revision uint64 `json:"revision"`

	Term     uint64                          `json:"term,omitempty"`
	Archiver api.NodeID                      `json:"archiver,omitempty"` // that has begun the term
	Catalog  api.ArchiveCatalog              `json:"catalog,omitzero"`
	Summary  *api.ArchiveSummary             `json:"summary,omitempty"`
	Drills   map[api.NodeID]api.ArchiveDrill `json:"drills,omitempty"` // the last one of each node
}

// Check returns an error if the current archive is not valid.
func (all *State) Check() error {
	if all.Current != nil {
		if problem := all.Current.Validate(); problem != nil {
			return fmt.Errorf("the archive: %w", problem)
		}
	}
	return nil
}

// Restore gives a new generation an archive of its own, because the former one may have catalogs that the state does not know
// of. What the cluster has done to its archive after the snapshot stays. was is the cluster's ID before the restore. Two clusters that
// restore one snapshot get different IDs for their archives, because their members have.
func (t *Txn) Restore(from *State, was api.ClusterID, members any) {
	all, parent, isOwn := t.state, from.Current, was == t.info.Cluster
	if isOwn && (all.Current != nil || all.Former != nil) {
		parent = all.Current
	} else {
		all.disable(t)
		all.inherit(t, from)
	}
	all.retire(t, parent, true)
	all.Current = nil
	if !isOwn {
		all.Backup = from.Backup
	}
	if parent == nil {
		return
	}
	sum := sha256.Sum256(fmt.Append(nil, parent.ID, was, members, t.info.Generation, t.info.Index, t.info.Clock))
	all.Current = &Archive{ArchiveSettings: parent.ArchiveSettings, Enabled: t.info.Clock, Versioned: parent.Versioned, Revision: t.info.Index}
	all.Current.ID, all.Current.Parent = hex.EncodeToString(sum[:8]), parent.ID
}

// Rebuild leaves the cluster without a current archive. Those of the lost cluster become former ones.
func (t *Txn) Rebuild(lost *State) {
	all := t.state
	all.disable(t)
	if t.info.Level >= clusterinfo.RecoveryLevel {
		all.inherit(t, lost)
		all.Backup = lost.Backup
	}
}

// Redact removes what the snapshot in an archive does not need.
func (all *State) Redact() {
	if all.Current != nil {
		lean := all.edit()
		lean.Summary, lean.Drills = nil, nil
	}
}

// NeedsArchiving reports whether a command has changed what Rebuild would take from that snapshot.
func (all *State) NeedsArchiving(before *State) bool {
	return !sharedlist.IsShared(before.Former, all.Former)
}

// edit returns a copy of the current archive, which takes its place.
func (all *State) edit() *Archive {
	all.Current = new(*all.Current)
	return all.Current
}

// disable makes the current archive, if there is one, a former one.
func (all *State) disable(t *Txn) {
	all.retire(t, all.Current, false)
	all.Current = nil
}

// inherit adds all archives of another state to the former ones.
func (all *State) inherit(t *Txn, other *State) {
	for _, former := range other.Former {
		former.Inherited = true
		all.addFormer(former)
	}
	all.retire(t, other.Current, true)
}

// Learn inherits the archives of a later state, except the current one.
func (t *Txn) Learn(later *State) {
	all := t.state
	all.inherit(t, later)
	if all.Current != nil {
		all.Former = slices.DeleteFunc(slices.Clone(all.Former), func(f api.FormerArchive) bool { return f.ID == all.Current.ID })
	}
}

// retire adds an archive to the former ones, unless it is nil or there already.
func (all *State) retire(t *Txn, a *Archive, isInherited bool) {
	if a != nil {
		all.addFormer(api.FormerArchive{ArchiveSettings: a.ArchiveSettings, Ended: t.info.Time(), Inherited: isInherited})
	}
}

func (all *State) addFormer(former api.FormerArchive) {
	if !slices.ContainsFunc(all.Former, func(known api.FormerArchive) bool { return known.ID == former.ID }) {
		all.Former = append(slices.Clip(all.Former), former)
	}
}

// CheckCluster returns a problem unless the cluster's mode and level allow an archive.
func CheckCluster(info *clusterinfo.Info) *api.Problem {
	if info.Settings.State != api.StateManaged {
		return api.NewProblem(api.CodeUnsupported, "an archive needs state managed; with state %s, Stead does not see the changes", info.Settings.State)
	}
	if info.Level < clusterinfo.ArchiveLevel {
		return api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, an archive needs level %d", info.Level, clusterinfo.ArchiveLevel).
			WithNext("when all members and nodes run this version: stead cluster set level=%d", clusterinfo.ArchiveLevel)
	}
	return nil
}

// FindFormer returns a former archive.
func (all *State) FindFormer(id string) (api.FormerArchive, *api.Problem) {
	if i := slices.IndexFunc(all.Former, func(f api.FormerArchive) bool { return f.ID == id }); i >= 0 {
		return all.Former[i], nil
	}
	if current := all.Current; current != nil && current.ID == id {
		return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "%s is the current archive", id).InField("id").
			WithNext("to end it first: stead archive disable")
	}
	return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "this cluster has no former archive %q", api.Truncate(id)).InField("id").
		WithNext("stead archive status lists them; Stead does not delete the archives of other clusters")
}

// LastBackup returns when a backup was last completed. It is zero if none is known.
func (all *State) LastBackup() time.Time {
	if all.Backup == 0 {
		return time.Time{}
	}
	return time.UnixMilli(all.Backup).UTC()
}
