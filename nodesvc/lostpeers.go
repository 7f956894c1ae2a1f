package nodesvc

import (
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// lostPeerTime is how long the heartbeats report a lost connection with another node, unless there is a new one. In this time a
// new leader of the control plane is elected if need be.
const lostPeerTime = 5 * time.Second

// lostPeers are the nodes whose connection with this one has ended. If their processes have ended too, the control plane need not
// wait for their TTL.
type lostPeers struct {
	mu    sync.Mutex
	since map[api.NodeID]time.Time
}

func newLostPeers() *lostPeers { return &lostPeers{since: make(map[api.NodeID]time.Time)} }

func (l *lostPeers) add(id api.NodeID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.since[id] = now
}

func (l *lostPeers) remove(id api.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.since, id)
}

// recent returns the nodes lost within lostPeerTime, the latest first, at most api.LinksLostMax.
func (l *lostPeers) recent(now time.Time) (ids []api.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, since := range l.since {
		if now.Sub(since) >= lostPeerTime {
			delete(l.since, id)
			continue
		}
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b api.NodeID) int { return l.since[b].Compare(l.since[a]) })
	return ids[:min(len(ids), api.LinksLostMax)]
}

// links returns what a beat says about the connections with other nodes; nil if all is well.
func (m *membership) links(now time.Time) *api.Links {
	links := api.Links{Lost: m.lost.recent(now)}
	if opened := m.slots.replicated(); opened != nil {
		links.Unreached = api.LimitLinks(opened.peers.Unreached())
	}
	if len(links.Lost) == 0 && len(links.Unreached) == 0 {
		return nil
	}
	return &links
}
