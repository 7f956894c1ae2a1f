package inbound

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/h2"
	"github.com/stead-io/stead/internal/http/upstream"
)

// StreamsLimit is the highest value of Config.StreamsMax.
const StreamsLimit = h2.StreamsLimit

// http2State is the state of a Server that concerns clients in HTTP/2.
type http2State struct {
	streams      map[*Conn]struct{} // requests in flight
	extraStreams int                // those of them that are not the first one on their connection
	open         context.Context    // ends when the clients are to send no more requests
	drain        context.CancelFunc
	workers      *h2.Workers
}

func newHTTP2State() http2State {
	open, drain := context.WithCancel(context.Background())
	return http2State{streams: make(map[*Conn]struct{}), open: open, drain: drain, workers: new(h2.Workers)}
}

// HTTP2 reports whether the client sent the request in HTTP/2. All other methods of Conn present it as HTTP/1.1.
func (c *Conn) HTTP2() bool { return c.isStream }

// StreamType returns the Content-Type of a request in HTTP/2, even if its head was refused, and otherwise "".
func (c *Conn) StreamType() string {
	if stream, ok := c.Conn.(*h2.Stream); ok {
		return stream.ContentType()
	}
	return ""
}

// SetStreamBudget gives an upload in HTTP/2 another budget than Config.StreamBudget. Call it before the body is read.
func (c *Conn) SetStreamBudget(budget *upstream.Budget) {
	if stream, ok := c.Conn.(*h2.Stream); ok && c.head.Length != 0 {
		stream.SetBudget(budget)
	}
}

// speaksH2 reports whether HTTP/2 was negotiated.
func speaksH2(conn *tls.Conn) bool {
	return conn.ConnectionState().NegotiatedProtocol == transport.ProtocolH2
}

// serveHTTP2 serves a connection in HTTP/2 until it and its requests have ended. It keeps the settings with which it began.
func (s *Server) serveHTTP2(c *Conn, conn net.Conn) {
	settings := s.currentConfig()
	config := h2.Config{
		HeadMax: settings.HeadMax, HeadTimeout: settings.HeadTimeout, IdleTimeout: settings.IdleTimeout, StreamTimeout: settings.StreamTimeout,
		StreamsMax: settings.StreamsMax, Budget: settings.StreamBudget, Workers: s.http2.workers, Logger: s.initialConfig.Logger,
	}
	if c.fault != nil { // the first request gets an error, and ends the connection
		_ = conn.SetReadDeadline(time.Now().Add(s.rejectedTimeout()))
	}
	h2.Serve(s.http2.open, conn, config, func(stream *h2.Stream) { s.serveStream(c, stream) })
}

// serveStream serves one request in HTTP/2. conn is the connection that carries the stream.
func (s *Server) serveStream(conn *Conn, stream *h2.Stream) {
	c := &Conn{Conn: stream, server: s, isStream: true, carrier: conn, serverName: conn.serverName, certified: conn.certified, closing: true}
	defer c.close()
	c.fault = s.addStream(conn, c)
	defer s.removeStream(conn, c)
	if conn.fault != nil {
		stream.EndConnection()
	}
	if c.fault == nil {
		c.fault = stream.Fault()
	}
	stream.OnCancel(c.disconnect.clientGone)
	if c.next() != nil {
		s.refuse(c)
		return
	}
	s.serveRequest(c)
}

// addStream adds a request on a connection. If it returns an error, the request must be refused.
func (s *Server) addStream(conn, stream *Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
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
}
