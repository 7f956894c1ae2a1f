package membership

import (
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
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
func (m *Membership) links(now time.Time) *api.Links {
	links := api.Links{Lost: m.lost.recent(now)}
	if opened := m.Slots.Replicated(); opened != nil {
		links.Unreached = api.LimitLinks(opened.Peers.Unreached())
	}
	if len(links.Lost) == 0 && len(links.Unreached) == 0 {
		return nil
	}
	return &links
}

// PeerHandler passes messages of other nodes to the engine. The engine and the connections need each other, so the
// engine is set after the connections are opened, and before the first one is accepted or dialled. Heartbeats report nodes whose
// connections have ended.
type PeerHandler struct {
	peer.Handler
	membership *Membership
}

// NewPeerHandler returns a PeerHandler without its Handler.
func (m *Membership) NewPeerHandler() *PeerHandler { return &PeerHandler{membership: m} }

// Connected implements peer.Handler.
func (h *PeerHandler) Connected(from peer.Hello) {
	h.membership.lost.remove(from.Node)
	h.Handler.Connected(from)
}

// Disconnected implements peer.Handler.
func (h *PeerHandler) Disconnected(from peer.Hello) {
	h.membership.lost.add(from.Node, time.Now())
	h.membership.Wake() // the next heartbeat is sent now
	h.Handler.Disconnected(from)
}
