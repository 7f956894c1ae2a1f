package nodeapi

import (
	"log/slog"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// peerAcceptor accepts the connections of other nodes.
type peerAcceptor struct {
	slots     *nodeslots.Slots
	responder *guard.Responder
	logger    *slog.Logger
}

// accept upgrades a request of another node to a connection between the two.
func (a *peerAcceptor) accept(w http.ResponseWriter, r *http.Request) {
	opened := a.slots.Replicated()
	if opened == nil {
		a.slots.NotOpenYet().WriteTo(w)
		return
	}
	caller, problem := peerNodeID(r)
	if problem != nil {
		a.responder.Refuse(w, r, problem)
		return
	}
	conn, err := peer.Upgrade(w, r)
	if err != nil {
		a.logger.Debug("cannot accept the connection of another node", "from", r.RemoteAddr, "error", err)
		return
	}
	opened.Peers.Accept(conn, caller)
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
