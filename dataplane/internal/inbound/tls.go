package inbound

import (
	"crypto/tls"
	"time"

	"github.com/stead-io/stead/dataplane/internal/accept"
)

// plaintextResponse is the response, unencrypted, to a client that sends HTTP where it should begin with a TLS handshake.
const plaintextResponse = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 39\r\nConnection: close\r\n\r\n" +
	"This port speaks TLS: ask for https://\n"

// IsTLS reports whether the client uses TLS.
func (c *Conn) IsTLS() bool {
	_, ok := c.connection().tlsConn()
	return ok
}

// ServerName returns the name that the client has asked for in its TLS handshake, or "".
func (c *Conn) ServerName() string { return c.serverName }

// CertifiedNames returns the names in the connection's certificate, even if that has been replaced since the handshake.
func (c *Conn) CertifiedNames() []string { return c.certified }

func (c *Conn) tlsConn() (*tls.Conn, bool) {
	conn, ok := c.Conn.(*tls.Conn)
	return conn, ok
}

// handshake performs the TLS handshake within HeadTimeout, or less if the client will only get an error. It reports
// whether it succeeded.
func (s *Server) handshake(c *Conn, conn *tls.Conn) bool {
	timeout := s.currentConfig().HeadTimeout
	if c.fault != nil {
		timeout = s.rejectedTimeout()
	}
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if err := conn.Handshake(); err != nil {
		s.HandshakesFailed.Add(1)
		s.initialConfig.Logger.Debug("TLS handshake with a client failed", "client", c.RemoteAddr().String(), "error", err)
		accept.RejectPlaintext(err, plaintextResponse)
		return false
	}
	_ = conn.SetDeadline(time.Time{})
	c.serverName = conn.ConnectionState().ServerName
	if namesOf := s.initialConfig.CertifiedNames; namesOf != nil {
		c.certified = namesOf(c.serverName)
	}
	return true
}
