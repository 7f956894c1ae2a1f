package node

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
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
