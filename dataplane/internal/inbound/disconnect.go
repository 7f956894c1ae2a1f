package inbound

import (
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// disconnectState is what a Conn knows about whether its client has disconnected during a request.
//
// A client that has closed the connection cannot be distinguished, without writing to it, from one that has only closed
// its sending side. Both count as disconnected if they do so during a request that lasts, as with net/http's server and
// most proxies. A request that ends sooner is answered in both cases.
type disconnectState struct {
	request atomic.Uint32 // number of the current request
	watched atomic.Uint32 // number of the last request that lasted long enough to be watched
	hungUp  atomic.Bool   // the client has closed its sending side
	token   atomic.Int32  // identifies the connection in hangups; 0: not registered

	mu     sync.Mutex
	closer io.Closer // closed when the client disconnects
	gone   bool

	scanned uint32 // number of the request at the last scan; used only by disconnectWatcher
}

// CloseOnDisconnect sets what is closed if the client disconnects before it has its response. nil removes it. The
// result is false if the client has disconnected already.
func (c *Conn) CloseOnDisconnect(closer io.Closer) bool {
	c.disconnect.mu.Lock()
	defer c.disconnect.mu.Unlock()
	c.disconnect.closer = closer
	return !c.disconnect.gone
}

// EachCloser calls a function with what each request in progress has set with CloseOnDisconnect. During a call, the request
// cannot replace or remove it.
func (s *Server) EachCloser(do func(io.Closer)) {
	s.mu.Lock()
	conns := make([]*Conn, 0, len(s.conns))
	for conn := range s.conns {
		if conn.busy.Load() {
			conns = append(conns, conn)
		}
	}
	conns = slices.AppendSeq(conns, maps.Keys(s.http2.streams))
	s.mu.Unlock()
	for _, conn := range conns {
		conn.disconnect.eachCloser(do)
	}
}

func (d *disconnectState) eachCloser(do func(io.Closer)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closer != nil {
		do(d.closer)
	}
}

// clientGone cancels the request of a client that has disconnected.
func (d *disconnectState) clientGone() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gone = true
	if d.closer != nil {
		_ = d.closer.Close()
	}
}

// peerClosed records that the client has closed its sending side.
func (c *Conn) peerClosed() {
	c.disconnect.hungUp.Store(true)
	if c.busy.Load() && c.disconnect.watched.Load() == c.disconnect.request.Load() {
		c.disconnect.clientGone()
	}
}
