package sidecar

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// waiting sends a request to which the service responds with first, and then waits. It returns what the client gets in the end.
func (g *gated) waiting(t *testing.T, key, fields, first string) (rest func() string) {
	arrived := make(chan struct{}, 100)
	g.serve(key, func(conn net.Conn, _ *http.Request) {
		send(conn, first, "")
		arrived <- struct{}{}
		_, _ = io.Copy(io.Discard, conn)
	})
	client := request(t, g.sidecar.Addr(), "GET /", key, fields)
	if <-arrived; first != "" {
		_, _ = client.Peek(1)
	}
	return func() string {
		got, err := io.ReadAll(client)
		if err != nil {
			t.Errorf("the request has not ended: %v", err)
		}
		return string(got)
	}
}

// What does not end by itself ends with its slot, or when the sidecar stops. Package gate has the rules.
func TestSidecarEndsWaitingRequests(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := openGated(t, keepers{sqlite: true, memory: true})
	f := func(fields, first, want string) {
		t.Helper()
		key := g.newKey()
		rest := g.waiting(t, key, fields, first)
		g.takeAway(t, key)
		if got := rest(); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %s", got, want)
		}
	}
	f("", "", "HTTP/1.1 421")
	f(asksUpgrade, switchHead+"\r\n", "HTTP/1.1 101")

	rest := g.waiting(t, g.newKey(), "", "")
	closeSidecar(t, g.sidecar)
	if got := rest(); !strings.HasPrefix(got, "HTTP/1.1 503") || !strings.Contains(got, string(api.CodeDraining)) {
		t.Errorf("%q", got)
	}
}

// What a service has committed before it broke off is replicated before the client gets the error.
func TestBrokenResponseIsSettled(t *testing.T) {
	t.Parallel()
	g := openGated(t, keepers{sqlite: true})
	for _, sent := range []string{"", okHead + "Content-Length: 100\r\n\r\nhalf"} {
		key := g.newKey()
		g.serve(key, func(conn net.Conn, _ *http.Request) {
			g.insert(t, key)
			send(conn, sent, "")
		})
		got := readUntil(request(t, g.sidecar.Addr(), "POST /", key, ""), "\x00")
		if !g.isReplicated(key) || sent == "" && !strings.HasPrefix(got, "HTTP/1.1 502") {
			t.Errorf("after %q: %q, replicated: %v", sent, got, g.isReplicated(key))
		}
	}
}

// If the databases are replicated and the memory is not, the client is not told that nothing has happened.
func TestPartlyReplicatedRequest(t *testing.T) {
	t.Parallel()
	g := openGated(t, keepers{sqlite: true, memory: true})
	key := g.newKey()
	g.serve(key, func(conn net.Conn, _ *http.Request) {
		g.insert(t, key)
		send(conn, plainOK, "Stead-State-Length: 12\r\nStead-State: 1\r\n") // an outdated version
	})
	if got := readUntil(request(t, g.sidecar.Addr(), "POST /", key, ""), "\x00"); !strings.Contains(got, string(api.CodeOutcomeUnknown)) {
		t.Errorf("%q", got)
	}
}

// Probes have no key. A state in their response is neither shown nor acknowledged.
func TestStateWithoutKey(t *testing.T) {
	t.Parallel()
	g := openGated(t, keepers{memory: true})
	g.serve("", func(conn net.Conn, _ *http.Request) { send(conn, plainOK+ack, "Stead-State-Length: 12\r\n") })
	if got := get(t, g.sidecar.Addr(), healthPathDefault, api.HeaderKey); got.status != 500 || !strings.Contains(got.body, "without a sharding key") {
		t.Errorf("%+v", got)
	}
}

// What a client writes at the health path is replicated.
func TestStateAtHealthPath(t *testing.T) {
	t.Parallel()
	g := openGated(t, keepers{memory: true, sqlite: true})
	g.serve("acme", func(conn net.Conn, _ *http.Request) {
		g.insert(t, "acme")
		send(conn, plainOK+ack, "Stead-State-Length: 12\r\n")
	})
	if got := get(t, g.sidecar.Addr(), healthPathDefault); got.status != 200 || !g.isReplicated("acme") {
		t.Errorf("%+v", got)
	}
}

// A sidecar that stops with its slots still replicates what the service saves after its sockets have closed.
func TestStopWaitsForTheLastSave(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := openGated(t, keepers{memory: true})
	key, saved := g.newKey(), make(chan int, 1)
	g.serve(key, func(conn net.Conn, _ *http.Request) {
		send(conn, switchHead+"\r\n", "")
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
		time.Sleep(300 * time.Millisecond) // its debounce
		got, _ := try("PUT", g.sidecar.localBase(), "/state", strings.NewReader(secret), api.HeaderKey+": "+key)
		saved <- got.status
	})
	readUntil(request(t, g.sidecar.Addr(), "GET /", key, asksUpgrade), "\r\n\r\n")
	closeSidecar(t, g.sidecar)
	if status := <-saved; status != http.StatusNoContent {
		t.Errorf("the service cannot save: status %d", status)
	}
}
