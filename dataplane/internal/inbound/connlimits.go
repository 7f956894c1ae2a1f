package inbound

import (
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

// addConn registers an accepted connection, or returns nil if the limit on connections is reached. If the client's
// address has too many connections, the Conn has a fault, which its own goroutine sends as the response.
func (s *Server) addConn(conn net.Conn) *Conn {
	c := &Conn{Conn: conn, server: s, plain: socket.FromConn(conn)}
	limits := s.currentConfig()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns)+s.http2.extraStreams >= limits.Connections {
		return nil
	}
	s.conns[c] = struct{}{}
	if limits.ConnectionsPerAddress > 0 && !s.countAddress(c, limits.ConnectionsPerAddress) {
		c.fault = ErrTooManyFromAddress
	}
	return c
}

// Free returns how many more connections, or requests in HTTP/2, Config.Connections allows.
func (s *Server) Free() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, s.currentConfig().Connections-len(s.conns)-s.http2.extraStreams)
}

// Server returns the server that has accepted the connection.
func (c *Conn) Server() *Server { return c.server }

// prefixIPv6 is the length, in bits, of the IPv6 prefix that usually belongs to one client.
const prefixIPv6 = 64

// countAddress counts a connection for its client's address, or returns false if that has limit connections already.
func (s *Server) countAddress(conn *Conn, limit int) bool {
	from, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return true // not an IP address
	}
	address := from.Addr().Unmap().WithZone("")
	if address.Is6() {
		prefix, _ := address.Prefix(prefixIPv6)
		address = prefix.Addr()
	}
	if s.addresses[address] >= limit {
		return false
	}
	s.addresses[address]++
	conn.address = address
	return true
}

func (s *Server) releaseAddress(address netip.Addr) {
	if !address.IsValid() {
		return
	}
	if s.addresses[address]--; s.addresses[address] == 0 {
		delete(s.addresses, address)
	}
}

// rejection is the response to connections over the limit.
const rejection = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain\r\nContent-Length: 33\r\nRetry-After: 1\r\nConnection: close\r\n\r\n" +
	"This proxy has too many clients.\n"

// rejectTimeout bounds the write of a rejection.
const rejectTimeout = time.Second

// rejectConn closes a connection over the limit. Clients without TLS get a response first, which fits into the kernel's
// buffer. With TLS the response would have to wait for the handshake, and so would all further connections.
func rejectConn(socket net.Conn) {
	if _, usesTLS := socket.(*tls.Conn); !usesTLS {
		_ = socket.SetDeadline(time.Now().Add(rejectTimeout))
		_, _ = socket.Write([]byte(rejection))
	}
	_ = socket.Close()
}
