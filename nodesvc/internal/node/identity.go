package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
)

// Security returns what the node needs for connections to other nodes. It accepts only nodes of the same service.
func (n *Node) Security() transport.Security { return n.config.Security }

// serviceSettings returns the settings of the node's ring. Before the first ring, only the node's own certificate names its service.
func (n *Node) serviceSettings() api.Settings {
	if view := n.View(); view != nil {
		return view.Settings
	}
	service := n.config.identity().Service
	return api.Settings{Service: service, Added: service != ""}
}

// identity returns that of the node's certificate, or the zero value without TLS.
func (c Config) identity() transport.Identity {
	if c.Security.TLS == nil {
		return transport.Identity{}
	}
	return c.Security.TLS.Identity()
}

// checkService returns an error if the node's certificate does not hold for a service.
func (c Config) checkService(settings api.Settings) error {
	own := c.identity()
	if own.HoldsFor(settings) {
		return nil
	}
	return fmt.Errorf("%w: it holds for %s, and this node joins %s; correct --service, or get a certificate with: stead pki issue node %s --service %s",
		transport.ErrImpostor, cmp.Or(own.Service, "the cluster's first service"), settings.Service, c.ID, settings.Service)
}

// awaitAdmission ends the node if the members refuse to give it a ring, as they do if its certificate or token is for another service.
// Its registration would be refused too, but that waits for a ring.
func (n *Node) awaitAdmission(ctx context.Context) {
	for pace.Sleep(ctx, knownring.SavedRingDelay) == nil && !chans.IsClosed(n.rings.Arrived) {
		if _, err := n.control.Node(ctx, n.ID()); api.CodeOf(err) == api.CodeForbidden {
			n.life.Fail(fmt.Errorf("the members refuse this node; check its --service, and its certificate or token: %w", err))
			return
		}
	}
}
