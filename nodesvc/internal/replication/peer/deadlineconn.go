package peer

import (
	"errors"
	"net"
	"os"
	"time"

	"github.com/stead-io/stead/api/transport"
)

// writeStep is how many bytes may be written under one deadline. A slow connection that makes progress is not closed.
const writeStep = 64 << 10

// deadlineReader reads from a connection, and fails if nothing arrives for a time.
type deadlineReader struct {
	conn     net.Conn
	timeout  time.Duration
	counters *counters // nil during the exchange of greetings, which has its own deadline
}

func (in *deadlineReader) Read(p []byte) (int, error) {
	if in.counters == nil {
		return in.conn.Read(p)
	}
	// Two attempts: if this process was suspended, the first one may fail although something has arrived.
	n, err := in.readWithin(p, in.timeout/2)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		n, err = in.readWithin(p, in.timeout/2)
	}
	if n > 0 {
		in.counters.lastReceived.Store(time.Now().UnixNano())
		in.counters.bytesIn.Add(uint64(n))
	}
	return n, err
}

func (in *deadlineReader) readWithin(p []byte, timeout time.Duration) (int, error) {
	if err := in.conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	return in.conn.Read(p)
}

// deadlineWriter writes to a connection, and fails if writeStep bytes take longer than a time.
type deadlineWriter struct {
	conn     net.Conn
	timeout  time.Duration
	counters *counters
}

func (out *deadlineWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		step := p[written:min(len(p), written+writeStep)]
		if err = out.conn.SetWriteDeadline(time.Now().Add(out.timeout)); err != nil {
			break
		}
		var n int
		n, err = out.conn.Write(step)
		written += n
		out.counters.bytesOut.Add(uint64(n))
	}
	return written, err
}

// closeNow closes a connection without a TLS close_notify alert, because sending one could block.
func closeNow(conn net.Conn) {
	_ = transport.RawConn(conn).Close() // an error changes nothing: the connection is no longer used
}
