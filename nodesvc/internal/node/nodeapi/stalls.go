package nodeapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// StallTimeout limits a single read or write of a slot's state on the network.
const StallTimeout = time.Minute

func withoutStalls(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		limits := http.NewResponseController(w)
		r.Body = struct {
			io.Reader
			io.Closer
		}{&stallReader{Reader: r.Body, limits: limits}, r.Body}
		next(&stallWriter{ResponseWriter: w, limits: limits}, r)
	}
}

// stallWriter has a deadline for each write instead of one for the whole response: a slot may be large, but a client
// may not stall.
type stallWriter struct {
	http.ResponseWriter
	limits *http.ResponseController
	begun  bool
}

// Write writes a part of the state.
func (s *stallWriter) Write(part []byte) (int, error) {
	_ = s.limits.SetWriteDeadline(time.Now().Add(StallTimeout)) // the server of a test may not support it
	return s.ResponseWriter.Write(part)
}

// Unwrap lets http.ResponseController reach the connection.
func (s *stallWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// stallReader has a deadline for each read instead of one for the whole request.
type stallReader struct {
	io.Reader
	limits *http.ResponseController
}

// Read reads a part of the state.
func (s *stallReader) Read(part []byte) (int, error) {
	_ = s.limits.SetReadDeadline(time.Now().Add(StallTimeout))
	_ = s.limits.SetWriteDeadline(time.Now().Add(2 * StallTimeout)) // of the response that follows
	n, err := s.Reader.Read(part)
	if errors.Is(err, io.EOF) {
		// The server goes on reading, to notice if the client disconnects. At a deadline it would cancel the request.
		_ = s.limits.SetReadDeadline(time.Time{})
	} else if err != nil {
		err = fmt.Errorf("the body is incomplete: %v", err) // not %w: it must not count as any kind of EOF
	}
	return n, err
}
