package controlplane

import (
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

// knownProxies is what a new leader starts with, from the last roster that it has received, even before its own start.
func (l *leader) knownProxies() []api.RosterEntry {
	if known := l.roster.Roster(); known != nil {
		return known.Proxies
	}
	return newRosterFile(l.config.DataDir, l.logger).load()
}

// publishRoster updates the roster if proxies came, went or moved, or an upgrade went on. A leader that has never received one
// first waits until every proxy has had time to send a beat, so that no member drops a proxy that is alive.
func (l *leader) publishRoster(now time.Time) {
	known := l.roster.Roster()
	if known == nil && l.trackers.leadingFor(now) < liveness.RosterRipeAfter {
		return
	}
	next := api.Roster{Mark: api.RosterVersion{Term: l.term, Number: 1}, Upgrade: l.builds.forSuccessor(now)}
	changed := known == nil || known.Mark.Term != l.term || !known.Upgrade.Equal(next.Upgrade)
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		if changed = proxies.RosterChanged(now) || changed; changed {
			next.Proxies = proxies.Roster(now)
		}
	})
	if !changed || next.Proxies == nil {
		return
	}
	if known != nil && known.Mark.Term == l.term {
		next.Mark.Number = known.Mark.Number + 1
	}
	l.roster.UpdateRoster(next)
	if known != nil {
		l.logRoster(known.Proxies, next.Proxies)
	}
}
