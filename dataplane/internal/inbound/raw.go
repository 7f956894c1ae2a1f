package inbound

import (
	"net"

	"github.com/stead-io/stead/dataplane/internal/accept"
)

// RawHandler serves a connection that is not HTTP. The server closes the connection when the handler returns. If refusal is not nil, the
// connection exceeds a limit, and the handler must not wait for anything.
type RawHandler func(conn net.Conn, refusal error)

// ServeRaw also serves a listener whose clients do not speak HTTP. They share the limits with the other clients, and a drain waits for
// them as for requests. It is called before Drain.
func (s *Server) ServeRaw(listener net.Listener, handle RawHandler) {
	retrying := accept.NewListener(listener, s.initialConfig.Logger)
	s.listeners = append(s.listeners, retrying)
	workers := s.newWorkers(func(c *Conn) {
		s.recoverPanic(c, func() { handle(c.Conn, c.fault) })
		s.end(c)
	})
	s.accepting.Go(func() { _ = workers.Serve(rawListener{retrying, s, handle}) }) // it returns nil when the listener is closed
}

// rawListener is the clientListener of ServeRaw.
type rawListener struct {
	*accept.Listener
	server *Server
	handle RawHandler
}

func (l rawListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := l.server.addConn(conn)
		if c != nil {
			c.isRaw = true // a drain reads it only after the last Accept
			l.server.clients.Add(1)
			return (*client)(c), nil
		}
		l.server.TurnedAway.Add(1)
		l.handle(conn, ErrTooManyClients)
		_ = conn.Close()
	}
}
