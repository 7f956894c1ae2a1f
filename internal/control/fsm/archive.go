package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// archives is the part with what the cluster knows of its archives and backups.
type archives struct {
	Current *Archive            `json:"current,omitempty"` // nil: the archive is off
	Former  []api.FormerArchive `json:"former,omitempty"`  // the oldest first
	Backup  int64               `json:"backup,omitempty"`  // when the last one was completed, in milliseconds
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

func (*archives) commands() commandTable {
	return commandTable{
		42: spec[EnableArchive](),
		43: spec[DisableArchive](),
		44: spec[ForgetArchive](),
		45: spec[BeginArchiveTerm](),
		46: spec[CommitArchive](),
		47: spec[RecordDrill](),
		48: spec[RecordBackup](),
	}
}

func (all *archives) check(*State) error {
	if all.Current != nil {
		if problem := all.Current.Validate(); problem != nil {
			return fmt.Errorf("the archive: %w", problem)
		}
	}
	return nil
}

// restore gives the new generation an archive of its own, because the former one may have catalogs that the state does not know
// of. What the cluster has done to its archive after the snapshot stays. Two clusters that restore one snapshot get different IDs,
// because their members have.
func (all *archives) restore(t *txn, from *State, _ GenerationStart) {
	parent := from.Archive()
	if t.before.Cluster == from.Cluster && (all.Current != nil || all.Former != nil) {
		parent = all.Current
	} else {
		all.disable(t)
		all.inherit(t, from)
	}
	all.retire(t, parent, true)
	if all.Current = nil; t.before.Cluster != from.Cluster {
		all.Backup = from.parts.Archives.Backup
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

// rebuild leaves the cluster without a current archive. Those of the lost cluster become former ones.
func (all *archives) rebuild(t *txn, lost *State) {
	all.disable(t)
	if t.state.Level >= api.RecoveryLevel {
		all.inherit(t, lost)
		all.Backup = lost.parts.Archives.Backup
	}
}

func (all *archives) redact() {
	if all.Current != nil {
		lean := all.edit()
		lean.Summary, lean.Drills = nil, nil
	}
}

func (all *archives) needsArchiving(before *State) bool {
	return !isShared(before.parts.Archives.Former, all.Former)
}

// edit returns a copy of the current archive, which takes its place.
func (all *archives) edit() *Archive {
	all.Current = new(*all.Current)
	return all.Current
}

// disable makes the current archive, if there is one, a former one.
func (all *archives) disable(t *txn) {
	all.retire(t, all.Current, false)
	all.Current = nil
}

// inherit adds all archives of another state to the former ones.
func (all *archives) inherit(t *txn, other *State) {
	for _, former := range other.parts.Archives.Former {
		former.Inherited = true
		all.addFormer(former)
	}
	all.retire(t, other.Archive(), true)
}

// learn inherits the archives of a later state, except the current one.
func (all *archives) learn(t *txn, later *State) {
	all.inherit(t, later)
	if all.Current != nil {
		all.Former = slices.DeleteFunc(slices.Clone(all.Former), func(f api.FormerArchive) bool { return f.ID == all.Current.ID })
	}
}

// retire adds an archive to the former ones, unless it is nil or there already.
func (all *archives) retire(t *txn, a *Archive, isInherited bool) {
	if a != nil {
		all.addFormer(api.FormerArchive{ArchiveSettings: a.ArchiveSettings, Ended: t.state.Time(), Inherited: isInherited})
	}
}

func (all *archives) addFormer(former api.FormerArchive) {
	if !slices.ContainsFunc(all.Former, func(known api.FormerArchive) bool { return known.ID == former.ID }) {
		all.Former = append(slices.Clip(all.Former), former)
	}
}

// Archive returns the current archive, or nil. The result must not be changed.
func (s *State) Archive() *Archive { return s.parts.Archives.Current }

// FormerArchives returns the archives that have earlier history, the oldest first. The result must not be changed.
func (s *State) FormerArchives() []api.FormerArchive { return s.parts.Archives.Former }

// CheckArchivable returns a problem unless the cluster can have an archive.
func (s *State) CheckArchivable() *api.Problem {
	if s.Settings.State != api.StateManaged {
		return api.NewProblem(api.CodeUnsupported, "an archive needs state managed; with state %s, Stead does not see the changes", s.Settings.State)
	}
	if s.Level < api.ArchiveLevel {
		return api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, an archive needs level %d", s.Level, api.ArchiveLevel).
			WithNext("when all members and nodes run this version: stead cluster set level=%d", api.ArchiveLevel)
	}
	return AllowKeyRecords{}.apply(newTxn(s, s.Index, Header{}))
}

// FormerArchive returns a former archive.
func (s *State) FormerArchive(id string) (api.FormerArchive, *api.Problem) {
	if i := slices.IndexFunc(s.parts.Archives.Former, func(f api.FormerArchive) bool { return f.ID == id }); i >= 0 {
		return s.parts.Archives.Former[i], nil
	}
	if current := s.Archive(); current != nil && current.ID == id {
		return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "%s is the current archive", id).InField("id").
			WithNext("to end it first: stead archive disable")
	}
	return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "this cluster has no former archive %q", api.Truncate(id)).InField("id").
		WithNext("stead archive status lists them; Stead does not delete the archives of other clusters")
}

// LastBackup returns when a backup was last completed. It is zero if none is known.
func (s *State) LastBackup() time.Time {
	if s.parts.Archives.Backup == 0 {
		return time.Time{}
	}
	return time.UnixMilli(s.parts.Archives.Backup).UTC()
}
