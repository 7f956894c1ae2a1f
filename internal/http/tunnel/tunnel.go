package tunnel

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

const (
	// IdleDefault is the usual value of Config.Idle.
	IdleDefault = 10 * time.Minute

	// endTimeout is how long a tunnel that was ended waits for the node to close its side.
	endTimeout = 200 * time.Millisecond
	// halfClosedTimeout is how long a WebSocket may be half-closed, a state that the protocol does not have.
	halfClosedTimeout = 5 * time.Second
	// LingerClose reads from the client for lingerTimeout, and at most lingerMax bytes.
	lingerTimeout = 500 * time.Millisecond
	lingerMax     = 1 << 20
)

// CloseReason says why a tunnel ended.
type CloseReason struct {
	// Code is the status code of the Close frame to a WebSocket client (RFC 6455, section 7.4). 0: none is sent.
	Code   uint16
	Reason string
}

// Reasons for which tunnels end.
var (
	Closed  = CloseReason{}              // the client or the node has ended it
	Moved   = CloseReason{1012, "moved"} // the slot has moved. 1012 is Service Restart: the client should connect again
	Leaving = CloseReason{1001, "leaving"}
	Idle    = CloseReason{1001, "idle"}
	Down    = CloseReason{1012, "node down"}
)

// Endpoint is one end of a tunnel.
type Endpoint struct {
	Conn net.Conn
	// Early are bytes of the tunnel that were read from Conn already.
	Early []byte
	// Sent, if not nil, counts the bytes that the tunnel writes to Conn. Many tunnels can share it.
	Sent *atomic.Uint64
}

// Config configures a Tunnel.
type Config struct {
	Client, Node Endpoint
	// Protocol is the protocol to which the connection has switched, or TCP.
	Protocol string
	// Idle is how long no byte may arrive from either side before the tunnel ends.
	Idle time.Duration
	// Pipes, if not nil, lets the kernel move bulk data between plain TCP connections, except the frames of WebSocket to the client.
	Pipes *socket.PipePool
}

// Tunnel copies bytes between two connections. Run is called once, End at any time.
type Tunnel struct {
	client, node stream
	frames       *frameTracker // of what is sent to the client; nil: the protocol is not WebSocket
	pipes        *socket.PipePool
	passesResets bool        // a side reads an orderly end only if the other side has sent one
	isBroken     atomic.Bool // a connection has failed, and the other one is reset

	mu     sync.Mutex
	idle   time.Duration
	last   time.Time    // when bytes last arrived
	heard  time.Time    // when bytes last arrived from the node
	reason *CloseReason // nil: the tunnel has not ended
}

// New returns a Tunnel. The caller closes the client's connection, Run closes the node's.
func New(config Config) *Tunnel {
	t := &Tunnel{
		client: newStream(config.Client), node: newStream(config.Node), pipes: config.Pipes, passesResets: config.Protocol == TCP,
		idle: config.Idle, last: time.Now(),
	}
	t.heard = t.last
	if strings.EqualFold(config.Protocol, WebSocket) {
		t.frames = &frameTracker{}
	}
	if t.passesResets { // from the start, so that it also holds if the owner closes a connection, or the process is killed
		socket.ResetOnClose(t.client.Conn)
		socket.ResetOnClose(t.node.Conn)
	}
	return t
}

// End ends the tunnel soon, for WebSocket between two frames. Only the first call has an effect. It returns true.
func (t *Tunnel) End(reason CloseReason) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reason != nil {
		return false
	}
	t.reason = &reason
	now := time.Now()
	_ = t.client.Conn.SetReadDeadline(now)
	_ = t.node.Conn.SetReadDeadline(now)
	_ = t.client.Conn.SetWriteDeadline(now.Add(endTimeout))
	_ = t.node.Conn.SetWriteDeadline(now.Add(endTimeout))
	return true
}

// LastFromNode returns when bytes last arrived from the node.
func (t *Tunnel) LastFromNode() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.heard
}

// Sent returns how many bytes the tunnel has written to each side. It is called after Run.
func (t *Tunnel) Sent() (toClient, toNode int64) { return t.client.sent, t.node.sent }

// Run copies bytes in both directions until the tunnel has ended. Then it closes the node's connection, and returns the reason.
func (t *Tunnel) Run() CloseReason {
	up := make(chan struct{})
	go func() {
		defer close(up)
		t.copyToNode()
	}()
	t.copyToClient()
	<-up
	if t.passesResets && !t.isBroken.Load() {
		t.client.deliverIfWhole()
		t.node.deliverIfWhole()
	}
	_ = t.node.Conn.Close()
	reason, _ := t.ended()
	return reason
}

// LingerClose gives the client time to read the reason, if it did not end the tunnel itself. It is called after Run, before the
// caller closes the client's connection. Without it, a TCP reset could reach the client before the reason.
func (t *Tunnel) LingerClose() {
	reason, ended := t.ended()
	if !ended || reason == Closed || t.passesResets || closeWrite(t.client.Conn) != nil {
		return
	}
	_ = t.client.Conn.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.CopyN(io.Discard, t.client.Conn, lingerMax)
}

// copyToNode copies what the client sends. At its end the node's connection is half-closed, so the node can still send.
func (t *Tunnel) copyToNode() {
	err := t.copy(&t.node, &t.client, nil)
	switch {
	case errors.Is(err, errWrite):
		return // copyToClient still copies what the node has sent
	case err == io.EOF:
		t.node.isWhole = true
		t.shortenIdle(&t.node)
	case err != errEnded:
		t.End(Closed)
	case t.passesResets:
		return // the node would take a half-close for the client's own
	}
	if t.isBroken.Load() || closeWrite(t.node.Conn) != nil {
		t.End(Closed)
	}
}

// copyToClient copies what the node sends, then the reason for the end.
func (t *Tunnel) copyToClient() {
	err := t.copy(&t.client, &t.node, t.frames)
	switch {
	case err == io.EOF:
		t.client.isWhole = true
		t.shortenIdle(&t.client)
		if t.isBroken.Load() || closeWrite(t.client.Conn) != nil {
			t.End(Closed)
		}
	case err == errEnded:
		t.drainNode()
	default:
		t.End(Closed)
	}
}

// shortenIdle is called when one side of the tunnel has closed its direction. The other one must follow soon if the protocol is
// WebSocket.
func (t *Tunnel) shortenIdle(other *stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.frames == nil || t.reason != nil {
		return
	}
	t.last, t.idle = time.Now(), min(t.idle, halfClosedTimeout)
	_ = other.Conn.SetReadDeadline(t.last.Add(t.idle))
}

func (t *Tunnel) ended() (reason CloseReason, ended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reason == nil {
		return Closed, false
	}
	return *t.reason, true
}

// closeWrite closes the sending direction of a connection, or the whole connection if it cannot be half-closed.
func closeWrite(conn net.Conn) error {
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok {
		return conn.Close()
	}
	return half.CloseWrite()
}
