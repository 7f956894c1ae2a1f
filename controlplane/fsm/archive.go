package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// formerArchivesMax is how many former archives a cluster may have when an operator begins another one.
const formerArchivesMax = 100

// archives is what the cluster knows of its archives and backups. A command changes only copies.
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

// Archive returns the current archive, or nil. The result must not be changed.
func (s *State) Archive() *Archive { return s.archives.Current }

// FormerArchives returns the archives that have earlier history, the oldest first. The result must not be changed.
func (s *State) FormerArchives() []api.FormerArchive { return s.archives.Former }

// editArchive returns a copy of the current archive, which takes its place.
func (t *txn) editArchive() *Archive {
	t.state.archives.Current = new(*t.state.archives.Current)
	return t.state.archives.Current
}

func (t *txn) addArchiveChange(words, detail string) {
	change := t.addChange("archive", "", api.ChangeDone)
	change.Words, change.Detail = words, detail
}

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

// EnableArchive begins an archive, or changes the settings of the current one if it has the same ID.
type EnableArchive struct {
	Settings api.ArchiveSettings `json:"settings"`
	// Replaces is the ID of the archive that was current when the nodes tried the bucket, or empty.
	Replaces  string `json:"replaces,omitempty"`
	Contested bool   `json:"contested,omitempty"` // another cluster writes to that archive
	Versioned bool   `json:"versioned,omitempty"`
	// Ancestors are the archives in the bucket that share history with the new one, the oldest first.
	Ancestors []api.ArchiveSettings `json:"ancestors,omitempty"`
}

func (c EnableArchive) fieldLevel() int {
	if c.Settings.OldKeyID != "" {
		return api.RecoveryLevel
	}
	return api.ArchiveLevel
}

func (c EnableArchive) apply(t *txn) *api.Problem {
	if problem := c.check(&t.state); problem != nil {
		return problem
	}
	all, next := &t.state.archives, c.Settings
	detail := fmt.Sprintf("%s/%s; keep %s, every %s", next.URL, next.ID, next.Keep, next.Every)
	if next.ID == c.Replaces {
		if was := all.Current; was.ArchiveSettings != next || was.Versioned != c.Versioned {
			edited := t.editArchive()
			edited.ArchiveSettings, edited.Versioned = next, c.Versioned
			if was.KeyID != next.KeyID && next.OldKeyID != "" {
				t.addArchiveChange("rotate the archive's key", fmt.Sprintf("%s/%s; key %s; before: key %s", next.URL, next.ID, next.KeyID, was.KeyID))
			} else {
				t.addArchiveChange("change the archive", fmt.Sprintf("%s; before: keep %s, every %s", detail, was.Keep, was.Every))
			}
		}
		return nil
	}
	if len(all.Former) >= formerArchivesMax {
		return api.NewProblem(api.CodeConflict, "the cluster has %d former archives", len(all.Former)).WithNext("stead archive drop ID")
	}
	t.retireArchive(all.Current, c.Contested)
	for _, ancestor := range c.Ancestors {
		t.retireArchive(&Archive{ArchiveSettings: ancestor}, true)
		if t.state.Level >= api.RecoveryLevel { // a lost cluster may have reached it at another address
			all.Former = slices.Clone(all.Former)
			all.Former[slices.IndexFunc(all.Former, func(f api.FormerArchive) bool { return f.ID == ancestor.ID })].ArchiveLocation = ancestor.ArchiveLocation
		}
	}
	all.Current = &Archive{ArchiveSettings: next, Enabled: t.header.Time, Versioned: c.Versioned, Revision: t.state.Index}
	t.state.hasKeyRecords = true
	t.addArchiveChange("enable the archive", detail)
	return nil
}

func (c EnableArchive) check(s *State) *api.Problem {
	if problem := s.CheckArchivable(); problem != nil {
		return problem
	}
	if current := s.Archive(); current == nil && c.Replaces != "" || current != nil && current.ID != c.Replaces {
		return api.NewProblem(api.CodeConflict, "the cluster's archive has changed while the nodes tried the bucket").
			WithNext("see stead archive status, and repeat the command")
	}
	return c.Settings.Validate()
}

// retireArchive adds an archive to the former ones, unless it is nil or there already.
func (t *txn) retireArchive(a *Archive, isInherited bool) {
	if a != nil {
		t.state.archives.addFormer(api.FormerArchive{ArchiveSettings: a.ArchiveSettings, Ended: t.state.Time(), Inherited: isInherited})
	}
}

func (a *archives) addFormer(former api.FormerArchive) {
	if !slices.ContainsFunc(a.Former, func(known api.FormerArchive) bool { return known.ID == former.ID }) {
		a.Former = append(slices.Clip(a.Former), former)
	}
}

// DisableArchive makes the current archive a former one.
type DisableArchive struct{}

func (DisableArchive) apply(t *txn) *api.Problem {
	was := t.state.Archive()
	if was == nil {
		t.result.Note = "the cluster has no archive"
		return nil
	}
	t.retireArchive(was, false)
	t.state.archives.Current = nil
	t.endErasures()
	t.addArchiveChange("disable the archive", was.URL+"/"+was.ID)
	t.result.Note = fmt.Sprintf("%s/%s stays, and nothing in it expires; to delete it: stead archive drop %s", was.URL, was.ID, was.ID)
	return nil
}

// ForgetArchive removes a former archive from the list.
type ForgetArchive struct {
	ID     string `json:"id"`
	Result string `json:"result"` // for the history
	// Stays only adds the entry to the history, because the bucket may keep what was deleted. It needs api.RecoveryLevel.
	Stays bool `json:"stays,omitempty"`
}

func (c ForgetArchive) apply(t *txn) *api.Problem {
	former, problem := t.state.FormerArchive(c.ID)
	if problem != nil {
		return problem
	}
	all := &t.state.archives
	if all.Former = slices.DeleteFunc(slices.Clone(all.Former), func(f api.FormerArchive) bool { return f.ID == c.ID && !c.Stays }); len(all.Former) == 0 {
		all.Former = nil // as in a snapshot
	}
	if all.Current != nil && all.Current.Parent == c.ID {
		t.editArchive().Parent = ""
	}
	t.addArchiveChange("drop an archive", fmt.Sprintf("%s/%s; %s", former.URL, c.ID, c.Result))
	return nil
}

// FormerArchive returns a former archive.
func (s *State) FormerArchive(id string) (api.FormerArchive, *api.Problem) {
	if i := slices.IndexFunc(s.archives.Former, func(f api.FormerArchive) bool { return f.ID == id }); i >= 0 {
		return s.archives.Former[i], nil
	}
	if current := s.Archive(); current != nil && current.ID == id {
		return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "%s is the current archive", id).InField("id").
			WithNext("to end it first: stead archive disable")
	}
	return api.FormerArchive{}, api.NewProblem(api.CodeInvalid, "this cluster has no former archive %q", api.Truncate(id)).InField("id").
		WithNext("stead archive status lists them; Stead does not delete the archives of other clusters")
}

// RecordBackup says that a backup of all slots has been completed.
type RecordBackup struct{}

func (RecordBackup) apply(t *txn) *api.Problem {
	t.state.archives.Backup = t.header.Time
	return nil
}

// LastBackup returns when a backup was last completed. It is zero if none is known.
func (s *State) LastBackup() time.Time {
	if s.archives.Backup == 0 {
		return time.Time{}
	}
	return time.UnixMilli(s.archives.Backup).UTC()
}
