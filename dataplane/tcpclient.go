package dataplane

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/tlshello"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/proxyproto"
)

// tcpClient is a client of the TCP port, and what it has sent before the proxy has chosen its node.
type tcpClient struct {
	conn       net.Conn
	ends       proxyproto.Header // a trusted balancer's, or else only the client's address
	received   []byte            // for the node
	serverName []byte
	speaksTLS  bool
}

func newTCPClient(conn net.Conn) tcpClient {
	return tcpClient{conn: conn, ends: proxyproto.Header{Source: addrPortOf(conn.RemoteAddr())}}
}

func addrPortOf(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	return netip.AddrPortFrom(addressOf(addr), tcp.AddrPort().Port())
}

// readOpening reads a trusted balancer's PROXY header, and the TLS hello if it is needed. It waits for nothing else, because the server may
// speak first. It returns io.EOF if the client has left without a word.
func (c *tcpClient) readOpening(needsHello bool, config *Config) error {
	if balanced, ok := c.conn.(*proxyproto.Conn); ok {
		header, early, err := balanced.Detach()
		if err != nil {
			return err
		}
		c.conn, c.received = balanced.NetConn(), early
		if header.Source.IsValid() {
			c.ends = header
		}
	}
	if !needsHello {
		return nil
	}
	return c.readHello(config)
}

func (c *tcpClient) readHello(config *Config) (err error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(config.HeadTimeout)) // the tunnel sets the next one
	early := bytes.NewBuffer(c.received)
	c.serverName, c.received, err = tlshello.Read(io.MultiReader(early, c.conn), config.HeadMax)
	c.serverName = bytes.Clone(c.serverName) // it outlasts the hello
	c.received = append(c.received, early.Bytes()...)
	if len(c.received) == 0 && errors.Is(err, syscall.ECONNRESET) {
		return io.EOF // so end the checks of HAProxy
	}
	c.speaksTLS = len(c.received) > 0 && err != tlshello.ErrNotTLS
	return err
}

// openingProblem is the problem with a connection that exceeds a limit, or whose opening could not be read.
func openingProblem(err error) *api.Problem {
	code := api.CodeBadRequest
	switch {
	case err == inbound.ErrTooManyClients, err == inbound.ErrTooManyFromAddress:
		code = api.CodeTooManyConnections
	case err == tlshello.ErrTooLong:
		code = api.CodeHeaderTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		code = api.CodeTooSlow
	}
	return api.NewProblem(code, "%v", err)
}

// tell sends a TLS client the alert for a problem, which fits into the kernel's buffer. Other protocols have no common way to say why.
func (c *tcpClient) tell(problem *api.Problem) {
	if !c.speaksTLS {
		return
	}
	alert := tlshello.InternalError
	switch problem.Code {
	case api.CodeNoKey, api.CodeBadKey, api.CodeNoRoute:
		alert = tlshello.UnrecognizedName
	case api.CodeBadRequest, api.CodeHeaderTooLarge:
		alert = tlshello.DecodeError
	}
	_, _ = c.conn.Write(alert.Record())
	socket.DeliverOnClose(c.conn)
}

// takeForNode returns the first bytes that the node gets, and does not keep them.
func (c *tcpClient) takeForNode(proxyProtocol string) []byte {
	received := c.received
	c.received = nil
	switch proxyProtocol {
	case ProxyProtocolV1:
		return append(c.header().AppendV1(nil), received...)
	case ProxyProtocolV2:
		return append(c.header().AppendV2(nil), received...)
	default:
		return received
	}
}

// header asks for the proxy's own address only now, because that takes a system call.
func (c *tcpClient) header() proxyproto.Header {
	if !c.ends.Destination.IsValid() {
		c.ends.Destination = addrPortOf(c.conn.LocalAddr())
	}
	return c.ends
}
