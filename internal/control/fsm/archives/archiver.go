package archives

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// BeginArchiveTerm ends the terms of all archivers, and gives a node the next.
type BeginArchiveTerm struct {
	Archive string     `json:"archive"`
	Node    api.NodeID `json:"node"`
}

func (c BeginArchiveTerm) apply(t *Txn) *api.Problem {
	if problem := t.state.checkCurrent(c.Archive); problem != nil {
		return problem
	}
	edited := t.state.edit()
	edited.Term, edited.Archiver = edited.Term+1, c.Node
	t.Term = api.ArchiveTerm{Term: edited.Term, Catalog: edited.Catalog}
	return nil
}

func (all *State) checkCurrent(id string) *api.Problem {
	if all.Current == nil || all.Current.ID != id {
		return api.NewProblem(api.CodeConflict, "%q is not the cluster's archive", api.Truncate(id))
	}
	return nil
}

// CommitArchive makes a catalog the current one. Only a new gap gets an entry in the history.
type CommitArchive struct {
	api.ArchiveCommit
}

func (c CommitArchive) apply(t *Txn) *api.Problem {
	if problem := t.state.checkCurrent(c.Archive); problem != nil {
		return problem
	}
	was := t.state.Current
	switch {
	case c.Term != was.Term || c.Term == 0:
		return api.NewProblem(api.CodeConflict, "the archive is in term %d, not %d", was.Term, c.Term)
	case c.Catalog == was.Catalog && was.Summary != nil:
		return nil
	case c.Catalog.Number != was.Catalog.Number+1 || c.Catalog.Name == "":
		return api.NewProblem(api.CodeConflict, "the next catalog has a name and the number %d", was.Catalog.Number+1)
	}
	edited := t.state.edit()
	edited.Catalog, edited.Summary = c.Catalog, &c.Summary
	if was.OldKeyID != "" && c.Summary.Rotated == was.KeyID {
		edited.OldKeyID = ""
		t.record("end the rotation", fmt.Sprintf("all objects of archive %s have key %s", was.ID, was.KeyID))
	}
	if gaps := newGaps(was.Summary, c.Summary); len(gaps) > 0 {
		first := gaps[0]
		t.record("gap in the archive", fmt.Sprintf("new gaps: %d; slot %d cannot return to the time from %s to %s: %s",
			max(len(gaps), c.Summary.GapCount-gapCount(was.Summary)), first.Slot,
			first.From.UTC().Format(time.RFC3339), first.To.UTC().Format(time.RFC3339), first.Reason))
	}
	t.tenants.ErasedInArchive(c.Erased)
	return nil
}

func gapCount(s *api.ArchiveSummary) int {
	if s == nil {
		return 0
	}
	return s.GapCount
}

// newGaps returns the gaps that a summary lists and the one before did not. If the count has grown only by gaps that are too old to be
// listed, it returns the oldest that is.
func newGaps(before *api.ArchiveSummary, now api.ArchiveSummary) []api.ArchiveGap {
	if before == nil {
		return now.Gaps
	}
	gaps := slices.DeleteFunc(slices.Clone(now.Gaps), func(gap api.ArchiveGap) bool {
		return slices.ContainsFunc(before.Gaps, func(old api.ArchiveGap) bool { return old.Slot == gap.Slot && old.To.Equal(gap.To) })
	})
	if len(gaps) == 0 && now.GapCount > before.GapCount && len(now.Gaps) > 0 {
		return now.Gaps[len(now.Gaps)-1:]
	}
	return gaps
}

// RecordDrill keeps the result of a node's last drill.
type RecordDrill struct {
	Archive string           `json:"archive"`
	Node    api.NodeID       `json:"node"`
	Drill   api.ArchiveDrill `json:"drill"`
}

func (c RecordDrill) apply(t *Txn) *api.Problem {
	if problem := t.state.checkCurrent(c.Archive); problem != nil {
		return problem
	}
	drills := make(map[api.NodeID]api.ArchiveDrill)
	maps.Copy(drills, t.state.Current.Drills)
	maps.DeleteFunc(drills, func(id api.NodeID, _ api.ArchiveDrill) bool { return !t.nodes.Has(id) })
	drills[c.Node] = c.Drill
	t.state.edit().Drills = drills
	if c.Drill.Different > 0 {
		t.record("a drill has failed", fmt.Sprintf("on node %s, %d of %d keys differ from the archive", c.Node, c.Drill.Different, c.Drill.Keys))
	}
	return nil
}
