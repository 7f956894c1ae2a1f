package sidecar

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// openWithMemory opens a sidecar that replicates the state of a service, and waits until it serves.
func openWithMemory(t *testing.T, service http.HandlerFunc) *Sidecar {
	t.Helper()
	upstream := httptest.NewServer(service)
	t.Cleanup(upstream.Close)
	config := testConfig(nil, strings.TrimPrefix(upstream.URL, "http://"))
	config.Node.ControlPlane, config.Node.DataDir, config.MemoryState = solo.NewStateful(api.StateManaged), t.TempDir(), true
	sidecar := openSidecar(t, config)
	awaitSlots(t, sidecar)
	wait.For(t, "the sidecar to serve", func() bool { return get(t, sidecar.Addr(), "/ready").status == http.StatusOK })
	return sidecar
}

// The state that comes with a response is replicated, and the client gets the rest. Only the service sees the headers.
func TestMemoryState(t *testing.T) {
	t.Parallel()
	sidecar := openWithMemory(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/add":
			w.Header().Set("Stead-State", r.Header.Get("Stead-State"))
			w.Header().Set("Stead-State-Length", "5")
			_, _ = io.WriteString(w, "stateadded")
		case "/record":
			w.Header().Set("Stead-Record-Length", "2")
			_, _ = io.WriteString(w, "+1recorded")
		case "/broken":
			panic(http.ErrAbortHandler)
		case "/version":
			_, _ = io.WriteString(w, r.Header.Get("Stead-State"))
		}
	})
	got, err := try("POST", sidecar.Addr(), "/add", strings.NewReader("x"))
	if err != nil || got.status != 200 || got.body != "added" || got.header.Get("Stead-State") != "" || got.header.Get("Stead-State-Length") != "" {
		t.Fatalf("%+v, %v", got, err)
	}
	got, err = try("POST", sidecar.Addr(), "/record", strings.NewReader("x"))
	if err != nil || got.status != 200 || got.body != "recorded" || got.header.Get("Stead-Record-Length") != "" {
		t.Fatalf("%+v, %v", got, err)
	}
	local := sidecar.localBase()
	if got := get(t, local, "/state"); got.status != 200 || got.body != "state+1" {
		t.Errorf("the service reads %+v", got)
	}
	before := get(t, sidecar.Addr(), "/version").body
	if got := get(t, sidecar.Addr(), "/broken"); got.status != 502 {
		t.Errorf("%+v", got)
	}
	if after := get(t, sidecar.Addr(), "/version").body; before == "" || before == after {
		t.Errorf("the service keeps version %s after a request that failed", after)
	}
}

// The service learns which version it must have when a client connects by WebSocket. The connection ends when the version is replaced.
func TestMemoryStateOfTunnels(t *testing.T) {
	t.Parallel()
	versions := make(chan string, 1)
	sidecar := openWithMemory(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			return
		}
		versions <- r.Header.Get("Stead-State")
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, switching+"\r\n")
		_, _ = io.ReadAll(conn)
	})
	conn := connect(t, sidecar, "GET /"+upgradeHead+"\r\n")
	if version := <-versions; version == "" {
		t.Error("the request has no version")
	}
	if got, err := try("PUT", sidecar.localBase(), "/state", strings.NewReader("other")); err != nil || got.status != 204 {
		t.Fatalf("%+v, %v", got, err)
	}
	if _, err := io.ReadAll(conn); err != nil {
		t.Errorf("the connection did not end: %v", err)
	}
}

// The service's own requests come from this machine.
func TestStateListenIsLocal(t *testing.T) {
	config := testConfig(newTestControl(), "127.0.0.1:1")
	config.Node.ID, config.MemoryState = solo.Node, true
	for _, address := range []string{"0.0.0.0:0", ":7000", "192.0.2.1:7000", "127.0.0.1", ""} {
		config.StateListen = address
		if err := config.Validate(); err == nil || !strings.Contains(err.Error(), "not a loopback address") {
			t.Errorf("%q: %v", address, err)
		}
	}
	config.StateListen = "[::1]:7000"
	for secret, want := range map[string]string{"": "needs a secret", "short": "16 to 128", "a/secret/with/slashes": "16 to 128"} {
		config.StateSecret = secret
		if err := config.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", secret, err)
		}
	}
	config.StateSecret = "a-secret-of-the-operator"
	if err := config.Validate(); err != nil {
		t.Error(err)
	}
}

// The command finds the address in its environment.
func TestStateVariable(t *testing.T) {
	config, seen := testConfig(newTestControl(), cluster.FreeAddress(t)), filepath.Join(t.TempDir(), "seen")
	config.Command = []string{"sh", "-c", `echo "[$STEAD_SIDECAR]" >"$0"; exec sleep 60`, seen}
	openSidecar(t, config)
	var variable []byte
	wait.For(t, "the command", func() bool {
		variable, _ = os.ReadFile(seen)
		return len(variable) > 0
	})
	if string(variable) != "[]\n" {
		t.Errorf("a service without replicated state gets the address %s", variable)
	}
	sidecar := openWithMemory(t, func(http.ResponseWriter, *http.Request) {})
	if got, want := fmt.Sprint(sidecar.environment()), "[STEAD_SIDECAR=http://127.0.0.1:"; !strings.HasPrefix(got, want) {
		t.Errorf("%s, want %s…", got, want)
	}
}

// localBase returns STEAD_SIDECAR without its scheme.
func (s *Sidecar) localBase() string {
	return strings.TrimPrefix(s.environment()[0], localport.Variable+"=http://")
}

func TestLocalPortNeedsItsSecret(t *testing.T) {
	t.Parallel()
	sidecar := openWithMemory(t, func(http.ResponseWriter, *http.Request) {})
	address, secret, _ := strings.Cut(sidecar.localBase(), "/")
	for _, path := range []string{"/state", "/alarms", "/keys/acme", "/send/x", "//state", "/" + secret + "x/state"} {
		if got := get(t, address, path); got.status != http.StatusForbidden || strings.Contains(got.body, secret) {
			t.Errorf("%s: %+v", path, got)
		}
	}
}
