package forward

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// The sidecar's own requests use the connections of clients' requests: a service that handles one connection at a time would
// otherwise wait until the other one is closed.
func TestConnectionsAreShared(t *testing.T) {
	var connections atomic.Int32
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprint(w, r.Method, r.URL.Path, string(body))
	}))
	service.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	service.Start()
	defer service.Close()
	f := New(strings.TrimPrefix(service.URL, "http://"))
	defer f.Close()
	own := http.Client{Transport: f}
	const rounds = 20
	for range rounds {
		w := httptest.NewRecorder()
		f.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/client", nil))
		response, err := own.Post(service.URL+"/own", "text/plain", strings.NewReader("body"))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if w.Body.String() != "GET/client" || string(body) != "POST/ownbody" || response.ContentLength != int64(len(body)) || err != nil {
			t.Fatalf("the client got %s, the sidecar %s, %v", w.Body, body, err)
		}
	}
	if opened := connections.Load(); opened > rounds/2 { // more than one only if a round takes longer than idleTimeout
		t.Errorf("%d connections for %d rounds", opened, rounds)
	}
}
