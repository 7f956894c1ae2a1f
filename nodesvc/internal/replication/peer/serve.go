package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

func (m *Manager) handshaker() handshaker {
	return handshaker{self: m.config.Self, timeout: m.config.DialTimeout, readTimeout: m.config.SilenceMax}
}

// serveAccepted serves a connection that another node has opened, from the exchange of greetings to its end.
func (m *Manager) serveAccepted(raw net.Conn, caller api.NodeID) {
	defer closeOnDone(m.ctx, raw)()
	conn, err := m.handshaker().accepted(raw, caller, m.awaitAllowed)
	m.mu.Lock()
	m.greetings--
	m.mu.Unlock()
	if err == nil {
		err = m.serve(m.ctx, conn)
	}
	if err != nil && m.ctx.Err() == nil {
		m.logRefusal(raw, err)
	}
}

// refusalInterval is the time between two warnings with the same reason. A refused node tries again every second.
const refusalInterval = time.Minute

func (m *Manager) logRefusal(conn net.Conn, err error) {
	reason, now, level := err.Error(), time.Now(), slog.LevelWarn
	m.mu.Lock()
	if reason == m.refusal && now.Sub(m.refusalLogged) < refusalInterval {
		level = slog.LevelDebug
	} else {
		m.refusal, m.refusalLogged = reason, now
	}
	m.mu.Unlock()
	m.config.Logger.Log(m.ctx, level, "refused a connection of another node", "from", conn.RemoteAddr().String(), "error", reason)
}

// serveDialled dials a node and serves the connection until it ends. It returns an error if the connection could not be
// established. It calls accepted as soon as the node's machine has accepted the connection.
func (m *Manager) serveDialled(ctx context.Context, node api.NodeID, address string, accepted func()) error {
	raw, err := m.dial(transport.OnAccepted(ctx, accepted), node, address)
	if err != nil {
		return fmt.Errorf("cannot dial %s: %w", address, err)
	}
	accepted() // a Dial that does not use package net has not said so
	defer closeOnDone(ctx, raw)()
	conn, err := m.handshaker().dialled(raw, node)
	if err != nil {
		return fmt.Errorf("cannot exchange greetings with %s: %w", address, err)
	}
	return m.serve(ctx, conn)
}

func (m *Manager) dial(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, m.config.DialTimeout)
	defer cancel()
	return m.config.Dial(ctx, node, address)
}

// closeOnDone closes the connection when ctx ends, or when the function that it returns is called.
func closeOnDone(ctx context.Context, conn net.Conn) func() {
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(closed)
		closeNow(conn)
	})
	return func() {
		if !stop() {
			<-closed
		}
		closeNow(conn)
	}
}

// awaitAllowed returns why a node may not connect, or nil. A new node may learn about this one before this one learns about
// the new node. So it waits until the node is listed, for half the time that the caller waits.
func (m *Manager) awaitAllowed(hello Hello) error {
	timeout := time.NewTimer(m.config.DialTimeout / 2)
	defer timeout.Stop()
	for {
		m.mu.RLock()
		err, followed := m.checkAllowedLocked(hello), m.followed
		m.mu.RUnlock()
		if !errors.Is(err, errNotListed) {
			return err
		}
		select {
		case <-followed:
		case <-timeout.C:
			return err
		case <-m.ctx.Done():
			return errClosed
		}
	}
}

// errNotListed says that the control plane has not told this node about another one.
var errNotListed = errors.New("the control plane does not list node")

// checkAllowedLocked returns why a node may not connect now, or nil.
func (m *Manager) checkAllowedLocked(hello Hello) error {
	node := m.nodes[hello.Node]
	switch {
	case m.closed:
		return errClosed
	case m.following && (node == nil || !node.listed):
		return fmt.Errorf("%w: %w %q", errRefused, errNotListed, hello.Node)
	case node == nil && len(m.nodes) >= nodesMax:
		return errors.New("there are too many connections")
	}
	return nil
}

// serve sends and receives frames until the connection ends. It begins after the node's previous connection has ended.
func (m *Manager) serve(ctx context.Context, conn *peerConn) error {
	setSocketOptions(conn.conn)
	node, err := m.register(ctx, conn)
	if err != nil {
		return err
	}
	defer m.unregister(conn, node)
	if conn.queue.isClosed() {
		return nil // a newer connection has replaced it in the meantime
	}
	logger := m.config.Logger.With("peer", string(conn.peer.Node))
	log := logger.Debug
	if node.failed.Load() {
		log = logger.Info
	}
	log("connected to another node", "store", string(conn.peer.Store))
	node.current.Store(conn)
	conn.run(m.config.Handler, m.config)
	node.current.Store(nil)
	m.config.Handler.Disconnected(conn.peer)
	node.failed.Store(true)
	logger.Info("the connection to another node has ended", "cause", cmp.Or(context.Cause(ctx), conn.cause), "after", time.Since(conn.since))
	return nil
}

// register makes a connection its node's newest, and waits until the previous one has ended.
func (m *Manager) register(ctx context.Context, conn *peerConn) (*remoteNode, error) {
	m.mu.Lock()
	if err := m.checkAllowedLocked(conn.peer); err != nil {
		m.mu.Unlock()
		return nil, err
	}
	if ctx.Err() != nil {
		m.mu.Unlock()
		return nil, context.Cause(ctx)
	}
	node := m.node(conn.peer.Node)
	previous := node.newest
	node.newest = conn
	conn.countIn(&node.counters)
	m.mu.Unlock()
	if previous != nil {
		previous.closeWith(errReplaced)
		<-previous.ended
	}
	return node, nil
}

func (m *Manager) unregister(conn *peerConn, node *remoteNode) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node.newest == conn {
		node.newest = nil
		m.removeIfUnused(conn.peer.Node, node)
	}
	close(conn.ended)
}
