package controlplane

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/liveness"
)

// rosterHolder holds the newest list of proxies that this member knows: its own while it leads, otherwise the leader's. If
// there is no leader, the last list stays.
type rosterHolder struct {
	current atomic.Pointer[api.Roster] // nil until one is known

	mu       sync.Mutex
	changed  chan struct{}
	fitSince time.Time // the roster's Upgrade.FitSince, by this member's clock
}

func newRosterHolder() *rosterHolder { return &rosterHolder{changed: make(chan struct{})} }

// Roster is nil before the first. Callers must not change it.
func (h *rosterHolder) Roster() *api.Roster { return h.current.Load() }

// RosterChanged is closed when Roster returns a newer list than at the time of the call, or this member stops leading.
func (h *rosterHolder) RosterChanged() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changed
}

// UpdateRoster replaces the roster unless the one it has is as new.
func (h *rosterHolder) UpdateRoster(roster api.Roster) {
	h.mu.Lock()
	defer h.mu.Unlock()
	known := h.current.Load()
	if known != nil && !known.Mark.Before(roster.Mark) {
		return
	}
	if known == nil || !known.Upgrade.FitSince.Equal(roster.Upgrade.FitSince) {
		h.fitSince = time.Now().Add(-time.Duration(roster.Upgrade.FitFor))
	}
	h.current.Store(&roster)
	h.wakeLocked()
}

// upgrade returns what the last leader knew of an upgrade, and its FitSince by this member's clock, because clocks differ.
func (h *rosterHolder) upgrade() (known api.RosterUpgrade, fitSince time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if roster := h.current.Load(); roster != nil {
		known = roster.Upgrade
	}
	return known, h.fitSince
}

// wake makes goroutines that wait for a change check again: this member may no longer be the leader.
func (h *rosterHolder) wake() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wakeLocked()
}

func (h *rosterHolder) wakeLocked() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// knownProxies is what a new leader starts with, from the last roster that it has received, even before its own start. The first service
// keeps the marks of proxies that are cut off, until the others have had the time to find their own.
func (l *leader) knownProxies() []api.RosterEntry {
	known := l.roster.Roster()
	if known == nil {
		return newRosterFile(l.config.DataDir, l.logger).load()
	}
	if !l.local.State().Settings.Added {
		return known.Proxies
	}
	unmarked := slices.Clone(known.Proxies)
	for i := range unmarked {
		unmarked[i].CutOff = ""
	}
	return unmarked
}

// followProxies notices that proxies came, went or moved. A leader that has never received a roster first waits until every proxy has had
// time to send a beat, so that no member drops a proxy that is alive.
func (l *leader) followProxies(now time.Time) {
	if l.roster.Roster() == nil && l.trackers.leadingFor(now) < liveness.RosterRipeAfter {
		return
	}
	var changed bool
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		if changed = proxies.RosterChanged(now) || l.proxies == nil; changed {
			l.proxies = proxies.Roster(now)
		}
	})
	if state := l.local.State(); !state.Settings.Added {
		l.publishRoster(l.foreignCuts.takeChange() || changed, now)
	} else if changed {
		l.foreignCuts.set(state, l.proxies)
	}
}

// publishRoster updates the roster if the proxies have changed, or an upgrade went on.
func (l *leader) publishRoster(changed bool, now time.Time) {
	known := l.roster.Roster()
	next := api.Roster{Mark: api.RosterVersion{Term: l.term, Number: 1}, Upgrade: l.builds.forSuccessor(now)}
	if isOwn := known != nil && known.Mark.Term == l.term; isOwn && !changed && known.Upgrade.Equal(next.Upgrade) {
		return
	} else if isOwn {
		next.Mark.Number = known.Mark.Number + 1
	}
	next.Proxies = l.foreignCuts.addTo(l.proxies)
	l.roster.UpdateRoster(next)
	if known != nil {
		l.logRoster(known.Proxies, next.Proxies)
	}
}
