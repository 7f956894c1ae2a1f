package nodesvc

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// peerHandler passes messages of other nodes to the engine. The engine and the connections need each other, so the
// engine is set after the connections are opened, and before the first one is accepted or dialled. Heartbeats report nodes whose
// connections have ended.
type peerHandler struct {
	peer.Handler
	membership *membership
}

// Connected implements peer.Handler.
func (h *peerHandler) Connected(from peer.Hello) {
	h.membership.lost.remove(from.Node)
	h.Handler.Connected(from)
}

// Disconnected implements peer.Handler.
func (h *peerHandler) Disconnected(from peer.Hello) {
	h.membership.lost.add(from.Node, time.Now())
	h.membership.wake() // the next heartbeat is sent now
	h.Handler.Disconnected(from)
}

// openPeers opens the manager of the connections with other nodes.
func (o slotsOpener) openPeers(layout storeLayout, state api.State, handler *peerHandler) *peer.Manager {
	return peer.Open(peer.Config{
		Self: peer.Hello{
			Cluster: layout.Cluster, Node: o.config.ID, Store: o.registration.StoreID, Nonce: o.registration.Nonce,
			SlotBits: layout.SlotBits, State: state,
		},
		Handler: handler,
		Dial:    peer.DialHTTP(o.dialPeer),
		Logger:  o.logger,
	})
}

// dialPeer connects to another node. With TLS, that node has to prove its identity.
func (o slotsOpener) dialPeer(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
	return o.config.Security.Dial(ctx, address, transport.Identity{Role: transport.RoleNode, Name: string(node)})
}

// peerAcceptor accepts the connections of other nodes.
type peerAcceptor struct {
	slots     *nodeSlots
	responder *responder
	logger    *slog.Logger
}

// accept upgrades a request of another node to a connection between the two.
func (a *peerAcceptor) accept(w http.ResponseWriter, r *http.Request) {
	opened := a.slots.replicated()
	if opened == nil {
		a.slots.notOpenYet().WriteTo(w)
		return
	}
	caller, problem := peerNodeID(r)
	if problem != nil {
		a.responder.refuse(w, r, problem)
		return
	}
	conn, err := peer.Upgrade(w, r)
	if err != nil {
		a.logger.Debug("cannot accept the connection of another node", "from", r.RemoteAddr, "error", err)
		return
	}
	opened.peers.Accept(conn, caller)
}

// peerNodeID returns the ID of the node in a request's certificate, or "" without TLS.
func peerNodeID(r *http.Request) (api.NodeID, *api.Problem) {
	if r.TLS == nil {
		return "", nil
	}
	caller, known := transport.PeerIdentity(r.TLS)
	if !known || caller.Role != transport.RoleNode {
		return "", api.NewProblem(api.CodeForbidden, "only nodes may connect here, not %q", caller)
	}
	return api.NodeID(caller.Name), nil
}
