package archives

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// formerArchivesMax is how many former archives a cluster may have when an operator begins another one.
const formerArchivesMax = 100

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

func (c EnableArchive) apply(t *Txn) *api.Problem {
	if problem := c.check(t); problem != nil {
		return problem
	}
	all, next := t.state, c.Settings
	detail := fmt.Sprintf("%s/%s; keep %s, every %s", next.URL, next.ID, next.Keep, next.Every)
	if next.ID == c.Replaces {
		if was := all.Current; was.ArchiveSettings != next || was.Versioned != c.Versioned {
			edited := all.edit()
			edited.ArchiveSettings, edited.Versioned = next, c.Versioned
			if was.KeyID != next.KeyID && next.OldKeyID != "" {
				t.record("rotate the archive's key", fmt.Sprintf("%s/%s; key %s; before: key %s", next.URL, next.ID, next.KeyID, was.KeyID))
			} else {
				t.record("change the archive", fmt.Sprintf("%s; before: keep %s, every %s", detail, was.Keep, was.Every))
			}
		}
		return nil
	}
	if len(all.Former) >= formerArchivesMax {
		return api.NewProblem(api.CodeConflict, "the cluster has %d former archives", len(all.Former)).WithNext("stead archive drop ID")
	}
	all.retire(t, all.Current, c.Contested)
	for _, ancestor := range c.Ancestors {
		all.retire(t, &Archive{ArchiveSettings: ancestor}, true)
		if t.info.Level >= clusterinfo.RecoveryLevel { // a lost cluster may have reached it at another address
			all.Former = slices.Clone(all.Former)
			all.Former[slices.IndexFunc(all.Former, func(f api.FormerArchive) bool { return f.ID == ancestor.ID })].ArchiveLocation = ancestor.ArchiveLocation
		}
	}
	all.Current = &Archive{ArchiveSettings: next, Enabled: t.info.Clock, Versioned: c.Versioned, Revision: t.info.Index}
	t.tenants.UseKeyRecords()
	t.record("enable the archive", detail)
	return nil
}

func (c EnableArchive) check(t *Txn) *api.Problem {
	if problem := cmp.Or(CheckCluster(t.info), t.tenants.CheckKeyRecords()); problem != nil {
		return problem
	}
	if current := t.state.Current; current == nil && c.Replaces != "" || current != nil && current.ID != c.Replaces {
		return api.NewProblem(api.CodeConflict, "the cluster's archive has changed while the nodes tried the bucket").
			WithNext("see stead archive status, and repeat the command")
	}
	return c.Settings.Validate()
}

// record adds an entry to the history.
func (t *Txn) record(words, detail string) {
	change := t.changes.Add("archive", "", api.ChangeDone)
	change.Words, change.Detail = words, detail
}

// DisableArchive makes the current archive a former one.
type DisableArchive struct{}

func (DisableArchive) apply(t *Txn) *api.Problem {
	was := t.state.Current
	if was == nil {
		t.changes.Note = "the cluster has no archive"
		return nil
	}
	t.state.disable(t)
	t.tenants.ArchiveDisabled()
	t.record("disable the archive", was.URL+"/"+was.ID)
	t.changes.Note = fmt.Sprintf("%s/%s stays, and nothing in it expires; to delete it: stead archive drop %s", was.URL, was.ID, was.ID)
	return nil
}

// ForgetArchive removes a former archive from the list.
type ForgetArchive struct {
	ID     string `json:"id"`
	Result string `json:"result"` // for the history
	// Stays only adds the entry to the history, because the bucket may keep what was deleted.
	Stays bool `json:"stays,omitempty"`
}

func (c ForgetArchive) apply(t *Txn) *api.Problem {
	former, problem := t.state.FindFormer(c.ID)
	if problem != nil {
		return problem
	}
	all := t.state
	if all.Former = slices.DeleteFunc(slices.Clone(all.Former), func(f api.FormerArchive) bool { return f.ID == c.ID && !c.Stays }); len(all.Former) == 0 {
		all.Former = nil // as in a snapshot
	}
	if all.Current != nil && all.Current.Parent == c.ID {
		all.edit().Parent = ""
	}
	t.record("drop an archive", fmt.Sprintf("%s/%s; %s", former.URL, c.ID, c.Result))
	return nil
}

// RecordBackup says that a backup of all slots has been completed.
type RecordBackup struct{}

func (RecordBackup) apply(t *Txn) *api.Problem {
	t.state.Backup = t.info.Clock
	return nil
}
