// Package tunnel carries many TCP connections over one pair of pipes, such as the input and output of ssh. So it needs no forwarding of
// ports, which sshd may forbid. It neither encrypts nor authenticates: the connections in it have their own TLS.
//
// A connection begins with a line that has its address. The other end responds with a line that is empty, or says why it has failed.
package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/xtaci/smux"

	"github.com/stead-io/stead/api/transport"
)

const (
	lineMax = 1024 // bytes
	// dialTimeout is shorter than a client's attempt, so that the client learns why an address does not respond.
	dialTimeout = transport.DialTimeout * 2 / 3
)

// config lets one connection use 50 MB/s at 80 ms. A connection that is not read holds up no other, unless 64 are not.
func config() *smux.Config {
	c := smux.DefaultConfig()
	c.Version, c.MaxStreamBuffer, c.MaxReceiveBuffer = 2, 4<<20, 256<<20
	return c
}

// Serve makes the connections that the Client at the other end asks for, until the pipes end.
func Serve(pipes io.ReadWriteCloser) error {
	session, err := smux.Server(pipes, config())
	if err != nil {
		return err
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	defer session.Close()
	for {
		stream, err := session.AcceptStream()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		serving.Go(func() { forward(stream) })
	}
}

func forward(stream *smux.Stream) {
	defer stream.Close()
	address, err := readLine(stream)
	if err != nil {
		return
	}
	conn, err := net.DialTimeout("tcp", address, dialTimeout)
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		fmt.Fprintln(stream, failed.Err)
	}
	if err != nil {
		return
	}
	fmt.Fprintln(stream)
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		_, _ = io.Copy(conn, stream)
		_, _ = io.Copy(io.Discard, stream) // a server that no longer reads may still respond
		_ = conn.Close()
	})
	_, _ = io.Copy(stream, conn)
	_, _ = stream.Close(), conn.Close()
}

// readLine reads nothing after the line.
func readLine(from io.Reader) (string, error) {
	line := make([]byte, lineMax)
	for i := range line {
		if _, err := io.ReadFull(from, line[i:i+1]); err != nil || line[i] == '\n' {
			return string(line[:i]), err
		}
	}
	return "", errors.New("the line is too long")
}

// Client is the end that connects. It is safe for concurrent use.
type Client struct{ session *smux.Session }

// NewClient returns a client that closes the pipes when it is closed, or when they fail.
func NewClient(pipes io.ReadWriteCloser) (*Client, error) {
	watched := &watchedPipes{ReadWriteCloser: pipes, ended: make(chan struct{})}
	session, err := smux.Client(watched, config())
	if err != nil {
		return nil, err
	}
	go func() {
		<-watched.ended
		_ = session.Close()
	}()
	return &Client{session}, nil
}

// watchedPipes notice their end, after which smux would keep its session until the next keep-alive is missing.
type watchedPipes struct {
	io.ReadWriteCloser
	once  sync.Once
	ended chan struct{}
}

func (p *watchedPipes) Read(data []byte) (int, error) {
	n, err := p.ReadWriteCloser.Read(data)
	if err != nil {
		p.once.Do(func() { close(p.ended) })
	}
	return n, err
}

// Dial has the other end connect to host:port. Like a net.Dialer, it returns a *net.OpError.
func (c *Client) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.open(ctx, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp " + address, Err: err}
	}
	return conn, nil
}

func (c *Client) open(ctx context.Context, address string) (net.Conn, error) {
	stream, err := c.session.OpenStream()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second+dialTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
	fmt.Fprintln(stream, address) // if that fails, no response follows
	failure, err := readLine(stream)
	switch {
	case !stop():
		err = ctx.Err()
	case failure == "connect: "+syscall.ECONNREFUSED.Error():
		err = syscall.ECONNREFUSED
	case failure != "":
		err = errors.New(failure)
	case err == nil:
		return stream, nil
	}
	_ = stream.Close()
	return nil, err
}

// IsClosed reports whether the tunnel has ended.
func (c *Client) IsClosed() bool { return c.session.IsClosed() }

// Close ends the tunnel and all its connections.
func (c *Client) Close() { _ = c.session.Close() }
