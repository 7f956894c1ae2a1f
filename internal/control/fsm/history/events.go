package history

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

// Events returns the changes that were updated after the given event, in the order of their last update. Each is returned
// as it is now; EventID names the event.
func (v View) Events(after api.EventID) []*Change {
	var updated []*Change
	for _, change := range v.changes.list {
		if change.Updated > 0 && after.Precedes(v.EventID(change)) {
			updated = append(updated, change)
		}
	}
	slices.SortFunc(updated, func(a, b *Change) int {
		return cmp.Or(cmp.Compare(a.Updated, b.Updated), cmp.Compare(a.ID, b.ID))
	})
	return updated
}

// EventID returns the ID of the last update of a change.
func (v View) EventID(change *Change) api.EventID {
	return api.EventID{Generation: v.info.Generation, Index: change.Updated, Change: change.ID}
}

// EndOfEvents returns an ID that follows all events so far.
func (v View) EndOfEvents() api.EventID {
	return api.EventID{Generation: v.info.Generation, Index: v.info.Index}
}

// EventsGone reports whether an event after the given one may no longer be kept.
func (v View) EventsGone(after api.EventID) bool {
	return after.Generation != v.info.Generation || after.Index < v.changes.lastDropped
}

// LastDroppedIndex returns the log index of the last update of any change that is no longer kept.
func (v View) LastDroppedIndex() uint64 { return v.changes.lastDropped }
