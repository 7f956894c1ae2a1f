package sidecar

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// plainMode is for a service whose slots have no state. It has no gate.
type plainMode struct {
	noReplicas
	env     *environment
	node    *node.Node
	service *service
}

func newPlainMode(env *environment) *plainMode { return &plainMode{env: env, service: newService(env)} }

func (*plainMode) attachment() attachment { return attachment{} }

func (m *plainMode) start(node *node.Node) (http.Handler, error) {
	m.node = node
	if err := m.service.start(node, nil); err != nil {
		return nil, err
	}
	router, forwarder := router{m.env, node}, m.env.forwarder
	forwarder.SameContext = true
	guarded := router.guard(forwarder, m.env.tunnels.Handler(m.holdForTunnel))
	return transientHandler{router.forThisNode(router.withProbes(forwarder, guarded))}, nil
}

// holdForTunnel implements forward.Hold. A tunnel ends when its slot is to move or, for a request without a key, when the sidecar stops.
func (m *plainMode) holdForTunnel(r *http.Request, during func(context.Context)) error {
	if route, found := nodesvc.RouteOf(r.Context()); found {
		return m.node.HoldSlot(r.Context(), route.Key, during)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	m.env.running.Go(func() {
		defer cancel()
		select {
		case <-m.env.stopping:
		case <-ctx.Done():
		}
	})
	during(ctx)
	return nil
}

func (m *plainMode) run(ctx context.Context)                      { m.service.run(ctx) }
func (m *plainMode) failures() failures                           { return m.service.failures() }
func (*plainMode) meters() meters                                 { return meters{} }
func (*plainMode) afterRequests(context.Context, time.Time) error { return nil }
func (m *plainMode) stopService(ctx context.Context)              { m.service.stop(ctx) }

// transientHandler is the handler of a sidecar without state. It implements mux.Transient.
type transientHandler struct{ http.Handler }

// KeepsNothing implements mux.Transient.
func (transientHandler) KeepsNothing() {}
