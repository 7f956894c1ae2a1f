package forward

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// flushCounter counts how often a response is flushed.
type flushCounter struct {
	*httptest.ResponseRecorder
	flushes int
	flushed chan struct{} // closed by the first flush
}

func (c *flushCounter) Flush() {
	if c.flushes++; c.flushes == 1 {
		close(c.flushed)
	}
}

// A response is flushed only where the client must get a part of it before the rest.
func TestFlushes(t *testing.T) {
	flushed := make(chan struct{})
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/long":
			w.Header().Set("Content-Length", fmt.Sprint(10<<20))
			_, _ = w.Write(make([]byte, 10<<20))
		case "/pause":
			w.Header().Set("Content-Length", "4")
			_, _ = io.WriteString(w, "ab")
			_ = http.NewResponseController(w).Flush()
			select {
			case <-flushed:
			case <-time.After(wait.Limit):
			}
			_, _ = io.WriteString(w, "cd")
		default:
			_, _ = io.WriteString(w, "short")
		}
	}))
	defer service.Close()
	f := New(strings.TrimPrefix(service.URL, "http://"))
	defer f.Close()
	run := func(path string, pauses int, delay time.Duration) {
		t.Helper()
		f.flushDelay = delay
		w := &flushCounter{ResponseRecorder: httptest.NewRecorder(), flushed: flushed}
		f.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		if w.flushes != pauses {
			t.Fatalf("%s: %d flushes, want %d", path, w.flushes, pauses)
		}
	}
	run("/short", 0, time.Minute)
	run("/long", 0, time.Minute)
	run("/pause", 1, flushDelay)
}
