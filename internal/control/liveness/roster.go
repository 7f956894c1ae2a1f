package liveness

import (
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// RosterRipeAfter is how long a new leader without the previous roster waits before it publishes one. By then, every running
// proxy has sent several heartbeats.
const RosterRipeAfter = 2 * api.ProxyDownAfter

// Inherit adds the roster of the previous leader. Proxies that were up or draining have RosterRipeAfter to send a heartbeat.
// Proxies that were down stay down until they send one.
func (f *Fleet) Inherit(known []api.RosterEntry, now time.Time) {
	for _, item := range known[:min(len(known), ProxiesMax)] {
		record := &proxyRecord{
			beat:     api.ProxyBeat{Address: item.Address, Admin: item.Admin, Leaving: item.Status == api.ProxyDraining},
			lastBeat: now.Add(RosterRipeAfter - api.ProxyDownAfter), inherited: true, cutOff: item.CutOff,
		}
		if item.Status == api.ProxyDown {
			record.lastBeat = now.Add(-api.ProxyDownAfter - 1)
		}
		f.proxies[item.ID] = record
	}
	f.changed = true
}

// ResetTimers restarts the timeouts of proxies that are up, because the leader could not receive heartbeats for a while.
func (f *Fleet) ResetTimers(now time.Time) {
	for _, proxy := range f.proxies {
		if proxy.published == api.ProxyUp {
			proxy.lastBeat = now
		}
	}
}

// RosterChanged reports whether the roster has changed since the last call.
func (f *Fleet) RosterChanged(now time.Time) bool {
	changed := f.changed
	f.changed = false
	for _, proxy := range f.proxies {
		if status := proxy.status(now); status != proxy.published {
			proxy.published, changed = status, true
		}
	}
	return changed
}

// Roster returns the proxies that clients may find by DNS, ordered by ID.
func (f *Fleet) Roster(now time.Time) []api.RosterEntry {
	roster := make([]api.RosterEntry, 0, len(f.proxies))
	for id, proxy := range f.expected(now) {
		roster = append(roster, api.RosterEntry{ID: id, Address: proxy.beat.Address, Admin: proxy.beat.Admin, Status: proxy.status(now), CutOff: proxy.cutOff})
	}
	slices.SortFunc(roster, func(a, b api.RosterEntry) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return roster
}
