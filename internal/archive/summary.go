package archive

import (
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// stalledRounds is for how many rounds a line may lack records before operators are told. Bundles of two nodes can overtake each other.
const stalledRounds = 2

// Summary describes the catalog.
func (c *Catalog) Summary(now time.Time) api.ArchiveSummary {
	s := api.ArchiveSummary{Time: now, Since: c.Horizon, Faults: c.faults(), Rotated: c.Rotated}
	for _, r := range slices.Concat(c.Runs, c.Retired) {
		s.Bytes, s.Objects = s.Bytes+r.Bytes, s.Objects+r.Files+1
	}
	hasAll := true
	for slot, ls := range c.Lines {
		first, l := ls.at(slices.IndexFunc(ls, func(l Line) bool { return l.IsComplete })), ls.newest()
		if hasAll = hasAll && first != nil; first != nil && first.Began.After(s.Since) {
			s.Since = first.Began
		}
		sound := ls.at(slices.IndexFunc(ls, func(l Line) bool { return l.IsComplete && !l.IsDamaged }))
		if sound != nil && sound.Began.After(s.Since) {
			s.Since = sound.Began
		}
		if l == nil || !l.IsComplete || l.IsBroken || l.IsDamaged {
			s.Incomplete++
		} else if !l.Stalled.IsZero() && now.Sub(l.Stalled) >= stalledRounds*c.Settings.Round() {
			s.Stalled++
		}
		s.Whole = s.Whole || l != nil && l.Whole
		s.Gaps = append(s.Gaps, ls.gaps(api.Slot(slot))...)
	}
	if !hasAll {
		s.Since = time.Time{}
	}
	slices.SortStableFunc(s.Gaps, func(a, b api.ArchiveGap) int { return b.To.Compare(a.To) })
	s.GapCount, s.Gaps = len(s.Gaps), s.Gaps[:min(len(s.Gaps), api.ArchiveListMax)]
	s.Faults = s.Faults[:min(len(s.Faults), api.ArchiveListMax)]
	return s
}

// faults returns the texts of the faults, the latest first.
func (c *Catalog) faults() (texts []string) {
	names := slices.Sorted(maps.Keys(c.Faults))
	slices.SortStableFunc(names, func(a, b string) int { return c.Faults[b].Since.Compare(c.Faults[a].Since) })
	for _, name := range names {
		texts = append(texts, c.Faults[name].Text)
	}
	return texts
}
