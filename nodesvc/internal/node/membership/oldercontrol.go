package membership

import (
	"errors"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

var errOlderRing = errors.New("the member has an older ring than this node")

// controlWatch recognizes a control plane that has lost changes, because its members were started from older disks. Its epochs are
// then lower than those of the nodes, so replicas may ignore a primary that serves outdated state. A new generation ends that.
type controlWatch struct {
	saved api.Version                 // of the ring on the disk, when the process started
	lost  atomic.Pointer[api.Version] // of a ring that the control plane did not know; nil: there was none
}

// seenVersion returns the newest version of the ring that the node has seen.
func (m *Membership) seenVersion() api.Version {
	if view := m.Slots.View(); view != nil && view.Table.Version.Compare(m.older.saved) > 0 {
		return view.Table.Version
	}
	return m.older.saved
}

// isNews reports whether a response has an older ring than the node had seen before its request, and that was not found before.
func (w *controlWatch) isNews(response, seen api.Version) bool {
	return response.Generation == seen.Generation && response.Number < seen.Number && w.lostIn(seen.Generation) == nil
}

// lostIn returns the version of a ring that the control plane has lost in a generation, or nil.
func (w *controlWatch) lostIn(generation uint64) *api.Version {
	if lost := w.lost.Load(); lost != nil && lost.Generation == generation {
		return lost
	}
	return nil
}

// compareRegistered compares the ring of a registration with one that the node had seen before. Only a registration is proof: it
// goes through the log, whereas a former leader may respond to a beat.
func (m *Membership) compareRegistered(registered, seen api.Version) {
	if m.older.isNews(registered, seen) {
		m.older.lost.Store(&seen)
		m.Logger.Error("the control plane has lost changes, and nodes may serve outdated state, see stead doctor", "version", registered, "seen", seen)
	}
}

// WithLostRing adds to a report, which may be nil, that the control plane has lost a ring.
func (m *Membership) WithLostRing(report *api.StoreReport) *api.StoreReport {
	lost := m.older.lostIn(m.seenVersion().Generation)
	if report == nil || lost == nil {
		return report
	}
	extended := *report
	extended.LostRing = lost
	return &extended
}
