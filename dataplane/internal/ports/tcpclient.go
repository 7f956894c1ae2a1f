package ports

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

// TCPClient is a client of the TCP port, and what it has sent before the proxy has chosen its node.
type TCPClient struct {
	Conn       net.Conn
	Ends       proxyproto.Header // a trusted balancer's, or else only the client's address
	Received   []byte            // for the node
	ServerName []byte
	speaksTLS  bool
}

// NewTCPClient reads nothing yet.
func NewTCPClient(conn net.Conn) TCPClient {
	return TCPClient{Conn: conn, Ends: proxyproto.Header{Source: AddrPortOf(conn.RemoteAddr())}}
}

// AddrPortOf is AddressOf with the port.
func AddrPortOf(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	return netip.AddrPortFrom(AddressOf(addr), tcp.AddrPort().Port())
}

// ReadOpening reads a trusted balancer's PROXY header, and the TLS hello if it is needed. It waits for nothing else, because the server may
// speak first. It returns io.EOF if the client has left without a word.
func (c *TCPClient) ReadOpening(needsHello bool, sizeMax int, timeout time.Duration) error {
	if balanced, ok := c.Conn.(*proxyproto.Conn); ok {
		header, early, err := balanced.Detach()
		if err != nil {
			return err
		}
		c.Conn, c.Received = balanced.NetConn(), early
		if header.Source.IsValid() {
			c.Ends = header
		}
	}
	if !needsHello {
		return nil
	}
	return c.readHello(sizeMax, timeout)
}

func (c *TCPClient) readHello(sizeMax int, timeout time.Duration) (err error) {
	_ = c.Conn.SetReadDeadline(time.Now().Add(timeout)) // the tunnel sets the next one
	early := bytes.NewBuffer(c.Received)
	c.ServerName, c.Received, err = tlshello.Read(io.MultiReader(early, c.Conn), sizeMax)
	c.ServerName = bytes.Clone(c.ServerName) // it outlasts the hello
	c.Received = append(c.Received, early.Bytes()...)
	if len(c.Received) == 0 && errors.Is(err, syscall.ECONNRESET) {
		return io.EOF // so end the checks of HAProxy
	}
	c.speaksTLS = len(c.Received) > 0 && err != tlshello.ErrNotTLS
	return err
}

// OpeningProblem is the problem with a connection that exceeds a limit, or whose opening could not be read.
func OpeningProblem(err error) *api.Problem {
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

// Tell sends a TLS client the alert for a problem, which fits into the kernel's buffer. Other protocols have no common way to say why.
func (c *TCPClient) Tell(problem *api.Problem) {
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
	_, _ = c.Conn.Write(alert.Record())
	socket.DeliverOnClose(c.Conn)
}

// TakeForNode returns the first bytes that the node gets, and does not keep them.
func (c *TCPClient) TakeForNode(proxyProtocol string) []byte {
	received := c.Received
	c.Received = nil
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
func (c *TCPClient) header() proxyproto.Header {
	if !c.Ends.Destination.IsValid() {
		c.Ends.Destination = AddrPortOf(c.Conn.LocalAddr())
	}
	return c.Ends
}
