package muxserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/muxframes"
	"github.com/stead-io/stead/internal/http/socket"
)

// errStream is a violation of the protocol by a proxy.
const errStream = muxframes.ProtocolError("the number of a new stream is not higher than that of the last one")

var (
	errIdle      = errors.New("the connection was idle")
	errDrained   = errors.New("all requests have been served")
	errCancelled = errors.New("the proxy has cancelled the request or disconnected")
)

// conn is an upgraded connection of a proxy.
type conn struct {
	server     *Server
	httpServer *http.Server // has the time limits; nil: there are none
	upgrade    *http.Request
	base       context.Context // parent of all requests' contexts
	cancel     context.CancelCauseFunc

	socket net.Conn
	reader *muxframes.Reader
	limits muxframes.Limits // the proxy's

	ready chan struct{} // closed when out is set

	out      *muxframes.Writer // its lock guards the fields below
	streams  map[uint64]*stream
	free     []*stream // to be used again; their goroutines wait
	ended    bool      // streams are not used again
	last     uint64    // highest stream opened
	draining bool      // no more streams are opened

	readDeadline time.Time // used by serve's goroutine

	handlers sync.WaitGroup
}

func newConn(server *Server, upgrade *http.Request) *conn {
	base, cancel := context.WithCancelCause(upgrade.Context())
	httpServer, _ := upgrade.Context().Value(http.ServerContextKey).(*http.Server)
	return &conn{
		server: server, httpServer: httpServer, upgrade: upgrade, base: base, cancel: cancel,
		ready: make(chan struct{}), streams: make(map[uint64]*stream),
	}
}

// serve reads frames until the connection ends, then waits for the handlers.
func (c *conn) serve(upgraded net.Conn, before []byte) error {
	c.socket = socket.Quiet(upgraded)
	c.reader, c.out = muxframes.NewReader(c.socket, before), muxframes.NewWriter(c.socket)
	close(c.ready)
	if c.server.isDraining() {
		c.goAway()
	}
	err := c.readLoop()
	c.closeConn(err)
	c.out.Lock()
	for _, s := range c.streams {
		s.cancel()
	}
	c.ended = true
	c.endFree(0)
	c.out.Unlock()
	c.handlers.Wait()
	return err
}

// closeConn closes the connection, which may not be upgraded yet. It cancels the handlers' contexts after that: a response that a
// handler ends early because of it must not reach the proxy as complete.
func (c *conn) closeConn(err error) {
	defer c.cancel(err)
	select {
	case <-c.ready:
		c.out.Close(err)
	default:
	}
}

func (c *conn) readLoop() error {
	hello, err := c.next()
	if err != nil {
		return err
	}
	if hello.Type != muxframes.TypeHello {
		return muxframes.ErrHello
	}
	c.limits = hello.Limits
	for {
		frame, err := c.next()
		if err == nil {
			err = c.handleFrame(&frame)
		}
		if err != nil {
			return err
		}
	}
}

// next reads a frame. It returns an error if the connection has no streams and is idle for too long.
func (c *conn) next() (muxframes.Frame, error) {
	for {
		if c.base.Err() != nil {
			return muxframes.Frame{}, context.Cause(c.base)
		}
		c.extendReadDeadline()
		frame, err := c.reader.Next()
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return frame, err
		}
		c.out.Lock()
		idle, draining := len(c.streams) == 0, c.draining
		c.out.Unlock()
		if idle && draining {
			return frame, errDrained
		}
		if idle {
			return frame, errIdle
		}
	}
}

// extendReadDeadline gives the next read at least half of idleTimeout. It does not set the deadline for each read, because that
// costs time.
func (c *conn) extendReadDeadline() {
	now := time.Now()
	if c.readDeadline.Sub(now) >= idleTimeout/2 {
		return
	}
	c.out.Lock()
	defer c.out.Unlock()
	if c.draining && len(c.streams) == 0 {
		return // linger has set the deadline
	}
	c.endFree(len(c.free) / 2)
	c.readDeadline = now.Add(idleTimeout)
	_ = c.socket.SetReadDeadline(c.readDeadline)
}

// handleFrame handles a frame. It returns a muxframes.ProtocolError, or nil.
func (c *conn) handleFrame(f *muxframes.Frame) error {
	switch f.Type {
	case muxframes.TypeHello:
		return muxframes.ErrHello
	case muxframes.TypeGoAway:
		return nil // the proxy opens no more streams, and will close the connection
	case muxframes.TypeHead:
		return c.openStream(f)
	}
	c.out.Lock()
	s, wasOpened := c.streams[f.Stream], f.Stream <= c.last || c.draining
	c.out.Unlock()
	switch {
	case !wasOpened:
		return muxframes.ErrUnknownStream
	case s == nil:
		return nil
	case f.Type == muxframes.TypeData, f.Type == muxframes.TypeTrailers:
		return s.flow.Receive(f)
	case f.Type == muxframes.TypeWindow:
		return s.flow.AddWindow(f.Stream, int(f.Number))
	default:
		s.cancelReset(f.Stream)
		return nil
	}
}

// openStream opens a stream, and starts its handler.
func (c *conn) openStream(f *muxframes.Frame) error {
	c.out.Lock()
	if f.Stream <= c.last && !c.draining {
		c.out.Unlock()
		return errStream
	}
	if c.draining {
		c.out.Unlock()
		return nil // the proxy sends the request elsewhere when it receives GOAWAY
	}
	c.last = f.Stream
	if len(c.streams) >= StreamsMax {
		c.out.SetBuffer(muxframes.AppendReset(c.out.Buffer(), f.Stream, muxframes.CodeRefused))
		c.out.FlushAndUnlock()
		return nil
	}
	s := c.newOrFreeStream()
	c.streams[f.Stream] = s
	c.out.Unlock()
	if err := s.begin(f); err != nil {
		return err
	}
	if s.next == nil {
		s.next = make(chan struct{}, 1)
		c.handlers.Go(s.run)
	}
	s.next <- struct{}{}
	return nil
}

// newOrFreeStream returns a free stream, or creates one.
func (c *conn) newOrFreeStream() *stream {
	if last := len(c.free) - 1; last >= 0 {
		s := c.free[last]
		c.free = c.free[:last]
		return s
	}
	return newStream(c)
}

// removeStream frees a stream. After the last one of a draining connection, the proxy has lingerTimeout to close it. c.out is
// locked.
func (c *conn) removeStream(s *stream, id uint64) {
	delete(c.streams, id)
	s.flow.Detach()
	c.free = append(c.free, s)
	if c.ended {
		c.endFree(0)
	}
	if c.draining && len(c.streams) == 0 {
		c.linger()
	}
}

// endFree ends the goroutines of all free streams but some. c.out is locked.
func (c *conn) endFree(keep int) {
	for _, s := range c.free[keep:] {
		close(s.next)
	}
	clear(c.free[keep:])
	c.free = c.free[:keep]
}

func (c *conn) linger() { _ = c.socket.SetReadDeadline(time.Now().Add(lingerTimeout)) }

// goAway tells the proxy to open no more streams.
func (c *conn) goAway() {
	select {
	case <-c.ready:
	default:
		return // serve will do it after the upgrade
	}
	c.out.Lock()
	if c.draining {
		c.out.Unlock()
		return
	}
	c.draining = true
	c.out.SetBuffer(muxframes.AppendGoAway(c.out.Buffer(), c.last))
	if len(c.streams) == 0 {
		c.linger()
	}
	c.out.FlushAndUnlock()
}
