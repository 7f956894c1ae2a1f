package inbound

import (
	"errors"
	"log/slog"
	"math"
	"net"
	"os"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/stead-io/stead/dataplane/internal/accept"
)

// workerIdleMax is how long an idle connection keeps its worker: at most this time, and at least half of it. The stacks of
// workers are so large that 10,000 idle connections would need 60 MB more.
const workerIdleMax = 200 * time.Millisecond

// newWorkers returns the fasthttp.Server that accepts connections and runs them on its pool of workers. It does not
// read requests: NextProto("") sets the handler for connections on which fasthttp has not negotiated a protocol. These
// are all, and go to serve.
func (s *Server) newWorkers(serve func(*Conn)) *fasthttp.Server {
	workers := &fasthttp.Server{
		Concurrency: math.MaxInt32, // Config.Connections is the limit
		Logger:      slog.NewLogLogger(s.initialConfig.Logger.Handler(), slog.LevelDebug),
	}
	workers.NextProto("", func(conn net.Conn) error {
		serve((*Conn)(conn.(*client)))
		return nil
	})
	return workers
}

// client is a Conn as fasthttp sees it: only a net.Conn.
type client Conn

// Close does nothing. fasthttp calls it when s.serve returns, but an idle connection remains open.
func (*client) Close() error { return nil }

// clientListener is the listener that fasthttp accepts from. It registers each connection, and rejects those over the
// limit.
type clientListener struct {
	*accept.Listener
	server *Server
}

func (l clientListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c := l.server.addConn(conn); c != nil {
			l.server.clients.Add(1)
			return (*client)(c), nil
		}
		l.server.TurnedAway.Add(1)
		rejectConn(conn)
	}
}

// serve is called by fasthttp. It returns when the connection has ended, or has been idle for workerIdleMax.
func (s *Server) serve(c *Conn) {
	var isUsable bool
	if c.parked {
		isUsable = c.awaitBytes() == nil
	} else {
		isUsable = s.open(c)
	}
	if !isUsable || !s.serveRequests(c) {
		s.end(c)
		return
	}
	s.park(c)
}

// end closes and removes a connection.
func (s *Server) end(c *Conn) {
	c.close()
	c.login.Load().end()
	s.removeConn(c)
	s.clients.Done()
}

// serveRequests reads requests and responds to them. It returns true when the connection has become idle, and false
// when it must be closed.
func (s *Server) serveRequests(c *Conn) (idle bool) {
	for {
		if timeout := s.idleTimeout(); timeout > workerIdleMax {
			if err := c.awaitRequest(workerIdleMax, workerIdleMax/2); err != nil {
				return errors.Is(err, os.ErrDeadlineExceeded)
			}
		}
		if c.next() != nil {
			if c.hasPreface() {
				s.serveHTTP2(c, c.switchToHTTP2())
			} else {
				s.refuse(c)
			}
			return false
		}
		if !s.serveRequest(c) {
			return false
		}
	}
}
