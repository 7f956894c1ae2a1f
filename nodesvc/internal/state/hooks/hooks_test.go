package hooks

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

var (
	_ nodesvc.Durable   = (*Service)(nil)
	_ nodesvc.Rehearser = (*Service)(nil)
)

// newHooks returns the hooks of a service that listens already.
func newHooks(t *testing.T, address string) *Service {
	t.Helper()
	return openHooks(t, address, t.TempDir())
}

func openHooks(t *testing.T, address, dataDir string) *Service {
	t.Helper()
	healthy, transport := make(chan struct{}), forward.New(address)
	close(healthy)
	t.Cleanup(transport.Close)
	h, err := Open(Config{Host: address, Transport: transport, Dial: transport.Dial, DataDir: dataDir, PauseMax: wait.Limit, Healthy: healthy})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// Errors of the service are returned, and an incomplete export is one.
func TestHooksErrors(t *testing.T) {
	f := func(want string, do func(*Service) error, serve http.HandlerFunc) {
		t.Helper()
		server := httptest.NewServer(serve)
		defer server.Close()
		h := newHooks(t, strings.TrimPrefix(server.URL, "http://"))
		h.assumesEmpty = true
		if err := do(h); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	export := func(h *Service) error { return h.Snapshot(7, io.Discard) }
	broken := func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "disk failed", http.StatusInternalServerError)
	}
	f("GET /.stead/slots/7 returned 500 Internal Server Error: disk failed", export, broken)
	f("cannot import slot 7: PUT", func(h *Service) error { return h.Restore(7, strings.NewReader("x")) }, broken)
	f("cannot delete slot 7: DELETE", func(h *Service) error { return h.Drop(7) }, broken)
	f("neither Content-Length nor chunks", export, respondRaw("HTTP/1.0 200 OK\r\n\r\npart"))
	f("unexpected EOF", export, respondRaw("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\npart"))
	f("unexpected EOF", export, respondRaw("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n"))
	rehearse := func(h *Service) (err error) {
		h.pauseMax = 200 * time.Millisecond
		wait.For(t, "an attempt in which bytes arrive", func() bool {
			err = h.Rehearse(7)
			return err == nil || strings.Contains(err.Error(), "4 bytes")
		})
		return err
	}
	f("--move-pause-max 200ms, in which 4 bytes arrived", rehearse,
		func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, "part")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
	if _, err := newHooks(t, "127.0.0.1:1").Apply(7, nil); !errors.Is(err, nodesvc.ErrBroken) {
		t.Errorf("Apply returned %v", err)
	}
}

// respondRaw returns a handler that sends a response byte by byte as it is written here, and closes the connection.
func respondRaw(response string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		connection, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(err)
		}
		_, _ = io.WriteString(connection, response)
		_ = connection.Close()
	}
}

// Requests to the service have the number of the slot, and imports a Content-Length.
func TestHooksRequests(t *testing.T) {
	var mu sync.Mutex
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		got = append(got, r.Method+" "+r.URL.Path+" "+r.Header.Get("Stead-Slot")+" "+strconv.FormatInt(r.ContentLength, 10)+" "+string(body))
	}))
	defer server.Close()
	h := newHooks(t, strings.TrimPrefix(server.URL, "http://"))
	if err := errors.Join(h.Assigned([]api.Slot{12, 4095}), h.Restore(12, strings.NewReader("state")), h.Drop(4095), h.Snapshot(0, io.Discard)); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	want := "PUT /.stead/slots/12 12 5 state|DELETE /.stead/slots/4095 4095 0 |GET /.stead/slots/0 0 0 "
	if strings.Join(got, "|") != want {
		t.Errorf("%q", got)
	}
}
