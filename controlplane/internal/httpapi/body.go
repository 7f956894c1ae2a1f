package httpapi

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// drainMax and drainTimeout limit how much of a refused body is read, and for how long.
const (
	drainMax     = 16 << 20 // bytes
	drainTimeout = 5 * time.Second
)

// bodyLimit is the maximum size of a route's request body in bytes.
func bodyLimit(path string) int64 {
	switch path {
	case snapshotPath:
		return snapshotMax * api.ServicesMax
	case proxyBeatPath:
		return proxyBeatMax
	case readingPath:
		return readingMax
	case reportPath, slotReportPath:
		return reportMax
	default:
		return bodyMax
	}
}

// limitBody limits how much of a body is read. It refuses a body by its Content-Length before reading any of it.
func limitBody(path string, w http.ResponseWriter, r *http.Request) error {
	limit := bodyLimit(path)
	if r.ContentLength > limit {
		w.Header().Set("Connection", "close") // the rest of the body is not read
		return api.NewProblem(api.CodeTooLarge, "the body exceeds %d bytes", limit)
	}
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	if path == snapshotPath {
		deadline := time.Now().Add(snapshotTimeout)
		_ = http.NewResponseController(w).SetReadDeadline(deadline) // longer than the server's default
	}
	return nil
}

// wholeBody reads a body up to its limit.
func wholeBody(r *http.Request) ([]byte, *api.Problem) {
	body, err := io.ReadAll(r.Body)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return nil, api.NewProblem(api.CodeTooLarge, "the body exceeds %d bytes", tooLarge.Limit)
	case err != nil:
		return nil, api.NewProblem(api.CodeInvalid, "the body ended early")
	}
	return body, nil
}

// trackedBody records whether any of a request's body was read.
type trackedBody struct {
	io.ReadCloser
	started atomic.Bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	b.started.Store(true)
	return b.ReadCloser.Read(p)
}

// drainBody reads the rest of a refused body, up to a limit. Otherwise a client that is still sending would see its connection
// reset instead of the response. A client that waits for permission to send the body does not get it.
func drainBody(path string, w http.ResponseWriter, r *http.Request, body *trackedBody) {
	waits := strings.EqualFold(r.Header.Get("Expect"), "100-continue") && !body.started.Load()
	if body.ReadCloser == http.NoBody || waits {
		return
	}
	limit := int64(drainMax)
	if path == snapshotPath {
		limit = snapshotMax
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(drainTimeout))
	_, _ = io.CopyN(io.Discard, body, limit)
}
