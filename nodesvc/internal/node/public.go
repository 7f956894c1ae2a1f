package node

import (
	"log/slog"
	"net/http"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
)

// listenPublic listens for clients. It returns nil unless the configuration has an address for them.
func (c Config) listenPublic(logger *slog.Logger) (*public.Server, error) {
	if c.PublicListen == "" {
		return nil, nil
	}
	security := transport.Security{Insecure: c.Security.Insecure, Certificate: c.PublicCertificate}
	return public.Listen(public.Config{
		Listen: c.PublicListen, Address: c.PublicAddress, Security: security, HTTP: endpoint.NewServer(logger), StallTimeout: nodeapi.StallTimeout,
	})
}

// ServePublic begins to serve clients at Config.PublicListen. The handler is the one that proxies reach, with [Node.Guard]. ServePublic
// does nothing if there is no such address. Close ends it.
func (n *Node) ServePublic(handler http.Handler) {
	if n.public == nil || !n.public.Begin(handler, n.slots.View, n.life.Gate.IsClosed) {
		return
	}
	n.running.Go(func() {
		if err := n.public.Serve(); err != nil {
			n.logger.Error("clients cannot transfer bodies directly any more", "address", n.public.Address, "error", err)
		}
	})
}
