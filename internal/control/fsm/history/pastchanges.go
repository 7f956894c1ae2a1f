package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/ledger"
)

// Past answers questions about earlier times, from the list of changes, the ring versions and the ledger. It is for one goroutine.
type Past struct {
	state    View
	table    func() *ring.Table // returns the present ring
	erasures []*ErasureRecord
	built    *Ledger         // see ledger
	settings []SettingsEntry // see settingsEntries
}

// NewPast returns the past of a state, which has these records of erasures.
func NewPast(of Source, erasures []*ErasureRecord) *Past {
	return &Past{state: of.History, table: of.Table, erasures: erasures}
}

// ledger returns the ledger, which a state below clusterinfo.HistoryLevel has to build first.
func (p *Past) ledger() *Ledger {
	if p.built == nil {
		p.built = new(p.state.ledgerOrVersions(p.table))
	}
	return p.built
}

// shelves are empty below clusterinfo.HistoryLevel.
func (p *Past) shelves() *[classCount]ledger.Shelf { return &p.state.ledger.Shelves }

// Change returns a change, also one that has left the list. The problem says whether it never existed or is no longer kept.
func (p *Past) Change(id api.ChangeID) (*Change, *api.Problem) {
	change, problem := p.state.Change(id)
	if problem == nil || problem.Code != api.CodeChangeGone {
		return change, problem
	}
	for _, record := range p.erasures {
		if record.ID == id && p.showsErasure(id) {
			return record.Change(), nil
		}
	}
	if change = p.kept(id); change != nil {
		return change, nil
	}
	problem = api.NewProblem(api.CodeChangeGone, "change %d is no longer kept; the oldest is %d", id, p.OldestChange())
	if id > p.OldestChange() {
		problem.Detail = fmt.Sprintf("change %d is no longer kept; the history has all changes since %s", id, formatMillis(p.completeSince(nil)))
	}
	problem.Oldest = fmt.Sprint(p.OldestChange())
	return nil, problem
}

// kept returns a change of the list or of the ledger, or nil.
func (p *Past) kept(id api.ChangeID) *Change {
	if change := p.state.changes.find(id); change != nil {
		return change
	}
	for _, shelf := range p.shelves() {
		if change, isKept := shelf.Get(id); isKept {
			return shelvedChange(&change)
		}
	}
	return nil
}

// showsErasure reports whether the record of an erasure stands for the change with its ID. The record has the key, which the ledger
// lacks. But a restore can bring records from another history, in which that ID meant another change.
func (p *Past) showsErasure(id api.ChangeID) bool {
	change := p.kept(id)
	if change == nil {
		return true
	}
	return change.isShelved && change.Words == EraseWords
}

// ChangeCount returns how many changes are kept. Older erasures do not count.
func (p *Past) ChangeCount() int {
	count := len(p.state.changes.list)
	for _, shelf := range p.shelves() {
		for range shelf.Below(math.MaxUint64) {
			count++
		}
	}
	return count
}

// OldestChange returns the ID of the oldest change that is kept, 0 if there is none. Older erasures do not count.
func (p *Past) OldestChange() api.ChangeID {
	oldest := p.state.OldestChange()
	for _, shelf := range p.shelves() {
		oldest = min(oldest, cmp.Or(shelf.Oldest(), oldest))
	}
	return oldest
}

// Changes returns up to limit changes that match a filter and are older than before, the newest first. If before is 0 it starts with the
// newest change. more reports whether there are older ones.
func (p *Past) Changes(asked api.ChangeFilter, before api.ChangeID, limit int) (list []*Change, more bool) {
	filter, before := changeFilter{ChangeFilter: asked}, cmp.Or(before, math.MaxUint64)
	if asked.Node != "" {
		filter.movers = p.ledger().Moves.ChangesOf(asked.Node)
	}
	list = mergeChanges(p.listed(&filter, before, limit+1), p.erased(&filter, before, limit+1))
	for class, shelf := range p.shelves() {
		if filter.mayMatch(changeClass(class)) {
			list = mergeChanges(list, shelvedAmong(list, shelf, &filter, before, limit+1))
		}
	}
	return list[:min(len(list), limit)], len(list) > limit
}

// mergeChanges returns the changes of two lists, the newest first. If both have an ID, the first list counts.
func mergeChanges(first, second []*Change) []*Change {
	list := slices.Concat(first, second)
	slices.SortStableFunc(list, func(a, b *Change) int { return cmp.Compare(b.ID, a.ID) })
	return slices.CompactFunc(list, func(a, b *Change) bool { return a.ID == b.ID })
}

func (p *Past) listed(filter *changeFilter, before api.ChangeID, limit int) (list []*Change) {
	for _, change := range slices.Backward(p.state.changes.list) {
		if len(list) == limit {
			break
		}
		if stored := change.stored(); change.ID < before && filter.matches(&stored) {
			list = append(list, change)
		}
	}
	return list
}

// erased returns erasures from their records, which outlast their changes.
func (p *Past) erased(filter *changeFilter, before api.ChangeID, limit int) (list []*Change) {
	if !filter.mayMatch(classData) {
		return nil
	}
	for _, record := range slices.Backward(p.erasures) {
		if len(list) == limit {
			break
		}
		stored := ledger.Change{Kind: api.ChangeKindData, Actor: record.Actor, Time: record.Time.UnixMilli(), Status: api.ChangeDone}
		if record.ID < before && filter.matches(&stored) && p.showsErasure(record.ID) {
			list = append(list, record.Change())
		}
	}
	return list
}

// shelvedAmong returns the changes of a shelf that may be among the newest limit, together with the sorted ones that were found before.
func shelvedAmong(found []*Change, shelf ledger.Shelf, filter *changeFilter, before api.ChangeID, limit int) (list []*Change) {
	for change := range shelf.Below(before) {
		isTooOld := len(found) >= limit && change.ID < found[limit-1].ID
		if isTooOld || len(list) == limit {
			break
		}
		if filter.matches(change) {
			list = append(list, shelvedChange(change))
		}
	}
	return list
}

// CompleteSince returns the time after which all changes began that a filter may select. It is zero if none was ever dropped. The problem
// says that the filter is about the future, or only about a time of which no change is kept.
func (p *Past) CompleteSince(asked api.ChangeFilter, now time.Time) (time.Time, *api.Problem) {
	if problem := p.checkNotFuture(asked.Since, now); problem != nil {
		return time.Time{}, problem.InField("since")
	}
	for _, gap := range p.Gaps(asked.Since, asked.Until) {
		if gap.Has(asked.Since) && gap.Has(asked.Until) {
			return time.Time{}, inGap(gap)
		}
	}
	filter := changeFilter{ChangeFilter: asked}
	if begins := p.changesBegin(&filter); !asked.Until.IsZero() && asked.Until.UnixMilli() < begins {
		problem := api.NewProblem(api.CodeChangeGone, "%s is before the history, which has such changes from %s on",
			formatTime(asked.Until), formatMillis(begins))
		problem.Oldest = fmt.Sprint(p.OldestChange())
		return time.Time{}, problem.InField("until")
	}
	if since := p.completeSince(&filter); since != 0 {
		return time.UnixMilli(since).UTC(), nil
	}
	return time.Time{}, nil
}

// droppedUntil returns when the newest change of a class began that may have been dropped, 0 if none was.
func (p *Past) droppedUntil(class changeClass) int64 {
	if p.state.info.Level < clusterinfo.HistoryLevel {
		return p.state.changes.completeSince()
	}
	return p.shelves()[class].DroppedUntil
}

// completeSince returns the latest droppedUntil of the classes that a filter is about; nil stands for all.
func (p *Past) completeSince(filter *changeFilter) (since int64) {
	for class := range classCount {
		if filter == nil || filter.mayMatch(class) {
			since = max(since, p.droppedUntil(class))
		}
	}
	return since
}

// changesBegin returns the time before which the history has no change that a filter is about.
func (p *Past) changesBegin(filter *changeFilter) int64 {
	oldest, problem := p.Change(p.OldestChange())
	if problem != nil {
		return 0
	}
	begins := p.completeSince(filter)
	for class := range classCount {
		if filter.mayMatch(class) {
			begins = min(begins, p.droppedUntil(class))
		}
	}
	return max(begins, oldest.Time)
}

func formatTime(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }

func formatMillis(at int64) string { return formatTime(time.UnixMilli(at)) }
