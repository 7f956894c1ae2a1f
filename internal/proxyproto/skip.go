package proxyproto

import (
	"bufio"
	"errors"
	"net"
)

// Skip returns a listener whose connections may begin with a header, which they drop. It is for ports that do not care who the client
// is. The caller's read deadline limits the wait for the header.
func Skip(listener net.Listener) net.Listener { return skipListener{listener} }

type skipListener struct{ net.Listener }

func (l skipListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &skipConn{Conn: socket, input: bufio.NewReaderSize(socket, LengthMax)}, nil
}

type skipConn struct {
	net.Conn
	input      *bufio.Reader
	headerDone bool // it was dropped, or there is none
}

func (c *skipConn) Read(p []byte) (int, error) {
	for size := 1; !c.headerDone; size = max(size+1, c.input.Buffered()) {
		data, err := c.input.Peek(size)
		if err != nil {
			return 0, err
		}
		_, length, err := Parse(data)
		switch {
		case err == nil:
			_, _ = c.input.Discard(length) // it is in the buffer
			c.headerDone = true
		case errors.Is(err, ErrNoHeader):
			c.headerDone = true
		case !errors.Is(err, ErrShort):
			return 0, err
		}
	}
	return c.input.Read(p)
}
