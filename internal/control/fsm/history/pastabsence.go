package history

import (
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// Absence returns the changes of data which show that an encoded key did not exist at a point, or nil. Only the key's nearest change
// on each side counts. A version does not say which changes of data precede it, so it has none.
func (p *Past) Absence(key string, point api.RingPoint) *api.KeyAbsence {
	hasHappened := p.happenedBy(string(point))
	if hasHappened == nil {
		return nil
	}
	var before, after *Change
	for _, c := range p.state.changes.list {
		if c.Kind != api.ChangeKindData || c.outcome() == "failed" || !slices.Contains(strings.Fields(c.Key), key) {
			continue
		}
		if !hasHappened(c) {
			after = c
			break
		}
		before = c
	}
	absence := api.KeyAbsence{Deleted: timeOf(before, "keys delete", EraseWords), Created: timeOf(after, "keys create")}
	if absence == (api.KeyAbsence{}) {
		return nil
	}
	return &absence
}

// happenedBy returns a function that reports whether a change had begun by a point, or nil if the point is a version.
func (p *Past) happenedBy(point string) func(*Change) bool {
	at, err := time.Parse(time.RFC3339, point)
	if err == nil {
		return func(c *Change) bool { return c.Time <= at.UnixMilli() }
	}
	last, problem := p.changeAt(point)
	if problem != nil || !strings.HasPrefix(point, "c") {
		return nil
	}
	return func(c *Change) bool { return c.ID <= last.ID }
}

// timeOf returns when a change began, if it has one of these causes and has succeeded. Otherwise it returns zero.
func timeOf(c *Change, causes ...string) time.Time {
	if c == nil || c.outcome() != "" || !slices.Contains(causes, c.Words) {
		return time.Time{}
	}
	return time.UnixMilli(c.Time).UTC()
}
