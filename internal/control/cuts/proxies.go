package cuts

import (
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// cutOffProxies returns the proxies that cannot connect to more than half of the nodes in the sample, and says why. A node that no proxy
// reaches is no witness. If more than half of the proxies qualify, it returns none.
func (e evidence) cutOffProxies(sample []api.NodeID) map[api.ProxyID]string {
	isWitness := make(map[api.NodeID]bool)
	for _, checks := range e.proxies {
		for _, id := range checks.Reached {
			if slices.Contains(sample, id) {
				isWitness[id] = true
			}
		}
	}
	found := make(map[api.ProxyID]string)
	for id, checks := range e.proxies {
		count := tally{witnesses: len(isWitness)}
		for _, node := range checks.Unreached {
			if isWitness[node] {
				count.accusers++
			}
		}
		if count.isMajority() {
			found[id] = fmt.Sprintf("it cannot connect to %d of %d nodes that other proxies reach", count.accusers, count.witnesses)
		}
	}
	if 2*len(found) > len(e.proxies) {
		return nil
	}
	return found
}

// UpdateProxies returns the marks of proxies that are due, by the evidence of the last Update. The roster has the present ones.
func (w *Watch) UpdateProxies(roster []api.RosterEntry, now time.Time) Due[api.ProxyID] {
	var standings []standing[api.ProxyID]
	clear(w.markedProxies)
	for _, proxy := range roster {
		standings = append(standings, standing[api.ProxyID]{id: proxy.ID, isUp: proxy.Status == api.ProxyUp, isMarked: proxy.CutOff != ""})
		if proxy.CutOff != "" && proxy.Status == api.ProxyUp {
			w.markedProxies[proxy.ID] = true
		}
	}
	var found verdict[api.ProxyID]
	if len(w.failing.proxies) > 0 {
		sample := w.sample(now)
		found = verdict[api.ProxyID]{w.failing.cutOffProxies(sample), w.broken.cutOffProxies(sample)}
	}
	return w.proxyMarks.due(standings, found, w.repairTime, now)
}
