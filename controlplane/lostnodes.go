package controlplane

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// connectTimeout limits an attempt to connect to a node whose process may have ended. The kernel refuses connections at once.
	connectTimeout = time.Second
	// exitTime is how long the kernel usually takes at most to close all sockets of a process that ends.
	exitTime = 20 * time.Millisecond
)

// connectToLostNodes finds out whether the processes of nodes have ended that other nodes or proxies have lost their connections with. It
// connects only to the addresses that the nodes have registered. A static node gets its health check instead.
func (l *leader) connectToLostNodes(ctx context.Context, now time.Time) {
	var lost []api.NodeID
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { lost = nodes.NodesToConnect(now) })
	state := l.local.State()
	for _, id := range lost {
		l.probes.hurry(id)
		l.connects.Go(func() { l.connectToNode(ctx, state, id) })
	}
}

func (l *leader) connectToNode(ctx context.Context, state *fsm.State, id api.NodeID) {
	session, refused := api.SessionID(""), false
	if node := state.Nodes.Get(id); node != nil && !node.Static() {
		session, refused = node.Session, refusesSoon(ctx, l.config.Security, id, node.Registration.Address)
	}
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		nodes.RecordConnect(id, session, refused, time.Now())
	})
	if refused {
		time.AfterFunc(liveness.RefusalWait, l.wakeUp) // the node may be down then
	}
}

// refusesSoon tries twice. The kernel closes the sockets of a process one by one, so another node may report its lost connection while the
// listener still accepts.
func refusesSoon(ctx context.Context, security transport.Security, id api.NodeID, address string) bool {
	if refusesConnections(ctx, security, id, address) {
		return true
	}
	if err := pace.Sleep(ctx, exitTime); err != nil {
		return false
	}
	return refusesConnections(ctx, security, id, address)
}

// refusesConnections reports whether nothing listens at a node's address. It is false if the address does not respond.
func refusesConnections(ctx context.Context, security transport.Security, id api.NodeID, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := security.Dial(ctx, api.HostPort(address), transport.Identity{Role: transport.RoleNode, Name: string(id)})
	if err == nil {
		_ = conn.Close() // nothing was sent
		return false
	}
	return errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil // of several addresses, none may be silent
}
