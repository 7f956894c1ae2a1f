package tunnel

import (
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

const (
	bufferMin = 4 << 10  // bytes: the first buffer of a stream that has its own
	bufferMax = 32 << 10 // bytes: it grows up to this while reads fill it
)

// buffers are lent to plain TCP connections when data has arrived.
var buffers = socket.NewBufferPool(bufferMax)

// stream is an Endpoint in use. One goroutine reads from it, and another writes to it.
type stream struct {
	Endpoint
	plain socket.Socket // nil unless Conn is plain TCP

	lent *[]byte // from receive until release
	own  []byte  // the buffer of other connections, which they need while they wait

	writeDeadline time.Time
	sent          int64
	isWhole       bool // the other side has closed its direction, and all that it sent was written to Conn
}

func newStream(endpoint Endpoint) stream {
	return stream{Endpoint: endpoint, plain: socket.FromConn(endpoint.Conn)}
}

// receive waits for data, which is valid until release. It may return both data and an error.
func (s *stream) receive() (data []byte, err error) {
	var n int
	if s.plain != nil {
		s.lent, n, err = s.plain.Receive(buffers)
		if n == 0 {
			return nil, err
		}
		return (*s.lent)[:n], err
	}
	if s.own == nil {
		s.own = make([]byte, bufferMin)
	}
	n, err = s.Conn.Read(s.own)
	data = s.own[:n]
	if n == len(s.own) && n < bufferMax {
		s.own = make([]byte, 2*n)
	}
	return data, err
}

func (s *stream) release() {
	if s.lent != nil {
		buffers.Put(s.lent)
		s.lent = nil
	}
}

func (s *stream) write(data []byte) (n int, err error) {
	if s.plain != nil {
		n, err = s.plain.Write(data)
	} else {
		n, err = s.Conn.Write(data)
	}
	s.count(n)
	return n, err
}

// deliverIfWhole lets the kernel deliver the rest after Close, unless that rest is only a part of what the other side has to say.
func (s *stream) deliverIfWhole() {
	if s.isWhole {
		socket.DeliverOnClose(s.Conn)
	}
}

// count counts bytes that were written.
func (s *stream) count(n int) {
	s.sent += int64(n)
	if s.Sent != nil {
		s.Sent.Add(uint64(n))
	}
}
