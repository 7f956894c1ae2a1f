package inbound

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/h2"
)

// http2State is the state of a Server that concerns clients in HTTP/2.
type http2State struct {
	streams      map[*Conn]struct{} // requests in flight
	extraStreams int                // those of them that are not the first one on their connection
	open         context.Context    // ends when the clients are to send no more requests
	drain        context.CancelFunc
}

func newHTTP2State() http2State {
	open, drain := context.WithCancel(context.Background())
	return http2State{streams: make(map[*Conn]struct{}), open: open, drain: drain}
}

// HTTP2 reports whether the client sent the request in HTTP/2. All other methods of Conn present it as HTTP/1.1.
func (c *Conn) HTTP2() bool { return c.isStream }

// speaksH2 reports whether HTTP/2 was negotiated.
func speaksH2(conn *tls.Conn) bool {
	return conn.ConnectionState().NegotiatedProtocol == transport.ProtocolH2
}

// serveHTTP2 serves a connection in HTTP/2 until it ends. It keeps the settings with which it began.
func (s *Server) serveHTTP2(c *Conn, conn *tls.Conn) {
	settings := s.currentConfig()
	config := h2.Config{
		HeadMax: settings.HeadMax, IdleTimeout: settings.IdleTimeout, StreamTimeout: settings.StreamTimeout, Logger: s.initialConfig.Logger,
	}
	if c.fault != nil { // the first request gets an error, and ends the connection
		timer := time.AfterFunc(s.rejectedTimeout(), func() { _ = conn.SetReadDeadline(time.Now()) }) // net/http clears an earlier deadline
		defer timer.Stop()
	}
	h2.Serve(s.http2.open, conn, config, func(stream *h2.Stream) { s.serveStream(c, stream) })
	s.awaitStreams(c)
}

// awaitStreams waits until all requests of a closed connection have ended: they count for the limit, and Drain waits
// for them.
func (s *Server) awaitStreams(conn *Conn) {
	s.mu.Lock()
	conn.streamsDone = make(chan struct{})
	if conn.streams == 0 {
		close(conn.streamsDone)
	}
	s.mu.Unlock()
	<-conn.streamsDone
}

// serveStream serves one request in HTTP/2. conn is the connection that carries the stream.
func (s *Server) serveStream(conn *Conn, stream *h2.Stream) {
	c := &Conn{Conn: stream, server: s, isStream: true, carrier: conn, serverName: conn.serverName, certified: conn.certified, closing: true}
	defer c.close()
	if c.fault = s.addStream(conn, c); c.fault == errConnEnded {
		return
	}
	defer s.removeStream(conn, c)
	if conn.fault != nil {
		stream.EndConnection()
	}
	if c.fault == nil {
		c.fault = stream.Fault()
	}
	stop := context.AfterFunc(stream.Context(), c.disconnect.clientGone)
	defer stop()
	if c.next() != nil {
		s.refuse(c)
		return
	}
	s.serveRequest(c)
}

// errConnEnded means that the connection has ended before its request was counted.
var errConnEnded = errors.New("the connection has ended")

// addStream adds a request on a connection. If it returns an error, the request must be refused.
func (s *Server) addStream(conn, stream *Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn.streamsDone != nil {
		return errConnEnded
	}
	s.http2.streams[stream] = struct{}{}
	conn.hadStreams = true
	conn.streams++
	conn.busy.Store(true)
	if conn.streams > 1 {
		s.http2.extraStreams++
	}
	switch {
	case conn.fault != nil:
		return conn.fault
	case conn.streams > 1 && len(s.conns)+s.http2.extraStreams > s.currentConfig().Connections:
		return ErrTooManyClients
	}
	return nil
}

func (s *Server) removeStream(conn, stream *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.http2.streams, stream)
	if conn.streams > 1 {
		s.http2.extraStreams--
	}
	conn.streams--
	conn.busy.Store(conn.streams > 0)
	if conn.streams == 0 && conn.streamsDone != nil {
		close(conn.streamsDone)
	}
}
