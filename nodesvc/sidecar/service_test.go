package sidecar

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
)

// A service can listen on a Unix socket: for health checks, requests and WebSockets.
func TestUnixSocket(t *testing.T) {
	t.Parallel()
	address := "unix:" + filepath.Join(t.TempDir(), "service.sock")
	listener, err := net.Listen("unix", strings.TrimPrefix(address, "unix:"))
	if err != nil {
		t.Fatal(err)
	}
	service := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			body, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%s %s %d", r.Host, r.URL.Path, len(body))
			return
		}
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(conn, switching+"\r\n")
		_, _ = io.Copy(conn, buffered)
		_ = conn.Close()
	})}
	go func() { _ = service.Serve(listener) }()
	t.Cleanup(func() { _ = service.Close() })
	control := newTestControl()
	sidecar := openSidecar(t, testConfig(control, address))
	control.await(t, "beat")
	for range 3 {
		if got := get(t, sidecar.Addr(), "/a"); got.body != sidecar.Addr()+" /a 0" {
			t.Errorf("%+v", got)
		}
		for _, length := range []int{10, 1 << 20} {
			got, err := try(http.MethodPost, sidecar.Addr(), "/b", strings.NewReader(strings.Repeat("x", length)))
			if want := fmt.Sprint(sidecar.Addr(), " /b ", length); err != nil || got.body != want {
				t.Errorf("%+v, %v, want %s", got, err, want)
			}
		}
	}
	conn := connect(t, sidecar, "GET /"+upgradeHead+"\r\nhello")
	expect(t, conn, switching+"\r\nhello")
	_ = conn.Close()
	_ = service.Close()
	if got := get(t, sidecar.Addr(), "/"); got.status != 503 || !strings.Contains(got.body, string(api.CodeServiceUnhealthy)) {
		t.Errorf("after the service has closed its socket: %+v", got)
	}
}

// A service may close idle connections at any moment. No write fails or arrives twice because of it, and each response is that of
// its own request.
func TestServiceClosesConnections(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	received := make(map[string]int)
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != healthPathDefault {
			mu.Lock()
			received[r.URL.Path]++
			mu.Unlock()
		}
		_, _ = io.WriteString(w, r.URL.Path)
	}))
	idle := make(chan net.Conn, 100)
	service.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateIdle {
			select {
			case idle <- conn:
			default:
			}
		}
	}
	service.Start()
	t.Cleanup(service.Close)
	control := newTestControl()
	sidecar := openSidecar(t, testConfig(control, strings.TrimPrefix(service.URL, "http://")))
	control.await(t, "beat")
	const requests = 200
	for i := range requests {
		path := fmt.Sprint("/", i)
		got, err := try(http.MethodPost, sidecar.Addr(), path, strings.NewReader("write"))
		if err != nil || got.status != 200 || got.body != path {
			t.Fatalf("request %d: %+v, %v", i, got, err)
		}
		for len(idle) > 0 {
			_ = (<-idle).Close()
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for path, times := range received {
		if times != 1 {
			t.Errorf("%s arrived %d times", path, times)
		}
	}
}

// After a handler's exception, uvicorn sends the error page, logs, and then closes the connection. The next write does not use it.
func TestServiceClosesAfterError(t *testing.T) {
	t.Parallel()
	var failed sync.Map // the sidecar's ends of connections that had an error
	sidecar := openInFrontOf(t, func(w http.ResponseWriter, r *http.Request) {
		if _, found := failed.Load(r.RemoteAddr); found {
			panic(http.ErrAbortHandler)
		}
		if r.URL.Path == "/500" {
			failed.Store(r.RemoteAddr, true)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	for _, status := range []int{200, 500, 200, 500, 500, 200} {
		if got, err := try(http.MethodPost, sidecar.Addr(), fmt.Sprint("/", status), strings.NewReader("write")); err != nil || got.status != status {
			t.Fatalf("%+v, %v, want %d", got, err, status)
		}
	}
}
