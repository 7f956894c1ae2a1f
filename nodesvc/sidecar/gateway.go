package sidecar

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// gateway has what every mode with state puts between the node and the service: the gate for requests to the service, and the local port
// for requests from it.
type gateway struct {
	gate  *gate.Gate
	local *localport.Port
}

// openGateway completes both configurations with what all modes have in common, and serves the local port.
func openGateway(env *environment, node *node.Node, keepers gate.Config, listener net.Listener, local localport.Config) gateway {
	keepers.Node, keepers.Stopping, keepers.Logger = node, env.stopping, env.logger
	local.Node, local.NodeConfig, local.Logger = node, env.config.Node, env.logger
	local.Secret, local.AllowKeys = env.config.StateSecret, env.config.allowsKeys()
	g := gateway{gate: gate.New(keepers), local: localport.New(listener, local)}
	env.running.Go(func() {
		if err := g.local.Serve(); err != nil {
			env.failure.Set(err)
		}
	})
	return g
}

// handlers returns the ways through the gate to the service: plain for probes, and guarded for the requests of clients.
func (g gateway) handlers(o router) (plain, guarded http.Handler) {
	plain = g.gate.Handler(o.env.forwarder)
	return plain, o.guard(plain, g.gate.Handler(o.env.tunnels.Handler(nil)))
}

// closeGate gives the service time to save the rooms whose sockets have closed. It leaves half of the time to the rest of the stop.
func (g gateway) closeGate(ctx context.Context) {
	ctx, cancel := withShareOfTime(ctx, 2)
	defer cancel()
	g.gate.Close(ctx)
}

// withShareOfTime returns a context that has one of several equal shares of the time that ctx has left.
func withShareOfTime(ctx context.Context, shares time.Duration) (context.Context, context.CancelFunc) {
	deadline, isBounded := ctx.Deadline()
	if !isBounded {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Until(deadline)/shares)
}
