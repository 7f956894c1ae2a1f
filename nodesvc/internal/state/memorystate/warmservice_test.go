package memorystate

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/forward"
)

// A service that cannot apply a change says why. The log has that once.
func TestWarmServiceFails(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, "no such message")
	}))
	defer service.Close()
	address := strings.TrimPrefix(service.URL, "http://")
	var log bytes.Buffer
	forwarder := forward.New(address)
	defer forwarder.Close()
	warm := WarmService(address, forwarder, slog.New(slog.NewTextHandler(&log, nil)))
	for range 2 {
		if err := warm(t.Context(), Change{Key: []byte("acme"), Copy: 7, Data: []byte("{}")}); err == nil {
			t.Error("the change is applied")
		}
	}
	const want = `error="POST /.stead/apply returned 500 Internal Server Error: no such message"`
	if got := log.String(); strings.Count(got, want) != 1 || strings.Count(got, "\n") != 1 {
		t.Errorf("the log says %s, want %s", got, want)
	}
}
