package nodesync

import (
	"cmp"
	"context"
	"errors"
	"net"
)

// Over TCP, a response has two bytes with its length and two with its id. The next byte has the flag TC (RFC 1035, section 4.1.1).
const (
	flagsOffset   = 4
	flagTruncated = 0x02
)

var errTruncated = errors.New("the response is truncated, even over TCP")

// dialNameServer returns the Dial of a resolver. If server is empty, the resolver chooses one.
//
// The resolver repeats a query over TCP if the response is truncated. But it takes a truncated response over TCP for a whole one, and
// the servers beyond 64 KiB would count as gone.
func dialNameServer(server string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, chosen string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, cmp.Or(server, chosen))
		if err != nil || network != "tcp" {
			return conn, err
		}
		return &wholeResponse{Conn: conn}, nil
	}
}

// wholeResponse is a TCP connection for one query. It fails if the response is truncated.
type wholeResponse struct {
	net.Conn
	offset int
}

func (c *wholeResponse) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	at := flagsOffset - c.offset
	c.offset += n
	if 0 <= at && at < n && p[at]&flagTruncated != 0 {
		return 0, errTruncated
	}
	return n, err
}
