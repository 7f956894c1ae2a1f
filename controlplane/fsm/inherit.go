package fsm

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// lostJobsMax is how many jobs a lost cluster may have begun after its snapshot. Its archive has their writes under their numbers.
const lostJobsMax = 100_000

// inherit takes what the successor of a lost cluster must know besides its settings and its history. TestFates has the fate of every field.
func (t *txn) inherit(lost *State) {
	if t.state.Level < api.RecoveryLevel {
		return
	}
	t.adoptRecords(lost)
	t.inheritArchives(lost)
	t.skipJobs(lost)
	t.state.kind, t.state.archives.Backup = lost.kind, lost.archives.Backup
}

// inheritArchives adds all archives of another state to the former ones.
func (t *txn) inheritArchives(other *State) {
	for _, former := range other.archives.Former {
		former.Inherited = true
		t.state.archives.addFormer(former)
	}
	t.retireArchive(other.Archive(), true)
}

// skipJobs makes sure that no new job gets the number of one that a lost cluster has run.
func (t *txn) skipJobs(lost *State) {
	if t.state.Level >= api.RecoveryLevel {
		newest := max(t.state.jobs.Newest, lost.jobs.Newest)
		t.state.jobs.Newest = (newest + 2*lostJobsMax - 1) / lostJobsMax * lostJobsMax
	}
}

// WithKnowledgeOf returns the state of an earlier archive with the erasures, the archives and the numbers of jobs that a later one knows.
func (s *State) WithKnowledgeOf(later *State) *State {
	t := newTxn(s, s.Index, Header{Time: later.Clock})
	t.inheritArchives(later)
	if own := s.Archive(); own != nil {
		t.state.archives.Former = slices.DeleteFunc(slices.Clone(t.state.archives.Former), func(f api.FormerArchive) bool { return f.ID == own.ID })
	}
	t.state.jobs.Newest = max(s.jobs.Newest, later.jobs.Newest)
	records, erased := slices.Clone(s.erasures.Records), make(map[string]time.Time)
	for _, own := range records {
		erased[own.Hash] = own.Time
	}
	for _, known := range later.erasures.Records {
		if !known.Time.After(erased[known.Hash]) {
			continue
		}
		record := *known
		// The rebuilt cluster will have the next generation too, and must not take its own positions for earlier ones.
		if last := (api.LogPosition{Epoch: api.EpochFloor(s.Generation + 1)}); last.Before(record.Position) {
			record.Position = last
		}
		added := t.addChange(api.ChangeKindData, "", api.ChangeDone)
		record.ID = added.ID
		*added, records = *record.change(), append(records, &record)
	}
	t.keepRecords(records)
	return t.newState()
}
