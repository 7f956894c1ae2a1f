package gate

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
)

// Socket is the delayed connection: a connection to the service that has switched protocols. It is the body of a 101, which does not
// end. Read returns what the service has sent when the keepers have settled.
type Socket struct {
	net.Conn
	// Refused is called if the keepers fail to settle, before Read returns the error. It may be nil.
	Refused func()

	passage *passage
	source  io.Reader // the bytes that arrived with the 101, then Conn
	err     error     // of settling
	leave   sync.Once
}

// Switch is called instead of WriteHeader if the service has responded with 101 (Switching Protocols). Header has the fields of
// StateFields that it has sent, and early are the bytes that arrived with it. Switch returns when the 101 may be sent. The caller then
// hijacks the client's connection, and closes the Socket when it has ended.
//
// If Switch returns false, it has closed the connection to the service, and the gate responds with an error.
func (r *Response) Switch(service net.Conn, early []byte) (*Socket, bool) {
	p := r.passage
	s := &Socket{Conn: service, passage: p, source: io.MultiReader(bytes.NewReader(early), service)}
	r.state, r.status = delayed, http.StatusSwitchingProtocols
	if own := p.head(r.status, r.header); own > 0 {
		stop := context.AfterFunc(p.forwarded, func() { _ = service.Close() })
		_, _ = io.CopyN(ownWriter{p}, s.source, int64(own)) // the keeper notices if bytes are missing
		stop()
	}
	if r.settle() == nil && p.missing() > 0 {
		r.err = errIncomplete
	}
	if r.err != nil {
		_ = service.Close()
		return nil, false
	}
	r.state = switched
	p.begin(true)
	p.count(1, 0)
	return s, true
}

// ownWriter gives the keepers their bytes.
type ownWriter struct{ passage *passage }

func (w ownWriter) Write(data []byte) (int, error) {
	return len(data) - len(w.passage.take(data)), nil
}

// Read implements net.Conn.
func (s *Socket) Read(data []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.source.Read(data)
	if n == 0 {
		return 0, err
	}
	if s.err = s.passage.settle(); s.err == nil {
		s.passage.count(0, n)
		return n, err
	}
	if s.Refused != nil {
		s.Refused()
	}
	return 0, s.err
}

// Write implements net.Conn.
func (s *Socket) Write(data []byte) (int, error) {
	n, err := s.Conn.Write(data)
	if meter := s.passage.Meter; meter != nil {
		meter.Count(0, int64(n), 0)
	}
	return n, err
}

// CloseWrite ends the stream to the service, which may still send.
func (s *Socket) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close closes the connection to the service, settles for the last time, and releases the slot. No Read may be in progress.
func (s *Socket) Close() error {
	s.leave.Do(func() {
		_ = s.Conn.Close()
		if s.err == nil {
			s.err = s.passage.settle()
		}
		s.passage.beginGrace()
		s.passage.leave()
	})
	return nil
}
