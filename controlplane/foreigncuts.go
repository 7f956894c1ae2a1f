package controlplane

import (
	"maps"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// foreignCuts has the proxies that are cut off from the nodes of added services. Clients should avoid those too, but only while another
// proxy reaches all services: otherwise one service would take the last proxies from the others.
type foreignCuts struct {
	mu         sync.Mutex
	byService  map[uint64]map[api.ProxyID]string // the reasons, by fsm.State.Founded
	hasChanged bool
	applied    map[api.ProxyID]string // the marks that addTo has added last
}

// set records the marks that the leader of a service has.
func (c *foreignCuts) set(service *fsm.State, proxies []api.RosterEntry) {
	reasons := make(map[api.ProxyID]string)
	for _, proxy := range proxies {
		if proxy.CutOff != "" {
			reasons[proxy.ID] = "in service " + service.Settings.Service + ", " + proxy.CutOff
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if maps.Equal(reasons, c.byService[service.Founded]) {
		return
	}
	if c.byService == nil {
		c.byService = make(map[uint64]map[api.ProxyID]string)
	}
	c.byService[service.Founded], c.hasChanged = reasons, true
	if len(reasons) == 0 {
		delete(c.byService, service.Founded)
	}
}

// takeChange reports whether a mark has changed since the last call.
func (c *foreignCuts) takeChange() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	had := c.hasChanged
	c.hasChanged = false
	return had
}

// addTo returns the first service's list of proxies with the marks of the others, unless no proxy would be left.
func (c *foreignCuts) addTo(proxies []api.RosterEntry) []api.RosterEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applied = make(map[api.ProxyID]string)
	marked := slices.Clone(proxies)
	for _, founded := range slices.Sorted(maps.Keys(c.byService)) {
		for i, proxy := range marked {
			if reason := c.byService[founded][proxy.ID]; reason != "" && proxy.CutOff == "" {
				marked[i].CutOff, c.applied[proxy.ID] = reason, reason
			}
		}
	}
	if !slices.ContainsFunc(marked, func(proxy api.RosterEntry) bool { return proxy.Status == api.ProxyUp && proxy.CutOff == "" }) {
		c.applied = nil
		return proxies
	}
	return marked
}

// reasonOf returns the mark that addTo has given a proxy, or "".
func (c *foreignCuts) reasonOf(id api.ProxyID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied[id]
}
