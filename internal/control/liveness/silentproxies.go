package liveness

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// A proxy that is cut off from the members goes on serving by its last ring. In mode none, no node refuses such requests, so a drain has to
// know whether a silent proxy runs. The leader therefore tries the proxy's address.

const (
	// silentConnectInterval is the time between two attempts to connect to a silent proxy.
	silentConnectInterval = 2 * time.Second
	// silentConnectsMax is how many attempts begin at a time.
	silentConnectsMax = 16
)

// silentPort is what the leader knows of a proxy's address since its last heartbeat.
type silentPort struct {
	tried      time.Time
	hasRefused bool // the last connection
}

// SilentProxy is an attempt to connect.
type SilentProxy struct {
	ID      api.ProxyID
	Address string
	Tried   time.Time
}

// ProxiesToConnect returns the silent proxies whose addresses the leader should try now.
func (f *Fleet) ProxiesToConnect(now time.Time) (due []SilentProxy) {
	for id, proxy := range f.proxies {
		isSilent := proxy.status(now) == api.ProxyDown && !proxy.beat.Leaving
		if isSilent && now.Sub(proxy.port.tried) >= silentConnectInterval && len(due) < silentConnectsMax {
			proxy.port.tried = now
			due = append(due, SilentProxy{ID: id, Address: proxy.beat.Address, Tried: now})
		}
	}
	return due
}

// RecordConnect records the result of an attempt, unless the proxy has sent a heartbeat since.
func (f *Fleet) RecordConnect(attempt SilentProxy, isRefused bool) {
	if proxy, isKnown := f.proxies[attempt.ID]; isKnown && proxy.port.tried.Equal(attempt.Tried) {
		proxy.port.hasRefused = isRefused
	}
}

// Dismiss takes a proxy that is down off the list. Its next heartbeat lists it again.
func (f *Fleet) Dismiss(id api.ProxyID, now time.Time) *api.Problem {
	isListed := slices.ContainsFunc(f.Roster(now), func(entry api.RosterEntry) bool { return entry.ID == id })
	if !isListed {
		return api.NewProblem(api.CodeNotFound, "no proxy %s is listed", api.Truncate(string(id))).WithNext("stead proxies lists them")
	}
	if f.proxies[id].status(now) != api.ProxyDown {
		return api.NewProblem(api.CodeConflict, "proxy %s is not down", id).WithNext("stop it: it then leaves the list by itself")
	}
	delete(f.proxies, id)
	f.changed = true
	return nil
}
