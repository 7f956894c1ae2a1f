package kv

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// brokenStore is an environment variable. It is set for a test that breaks a Pebble database: that cannot be closed any more, so its
// goroutines remain.
const brokenStore = "STEAD_TEST_BROKEN_STORE"

// isBreakingStore reports whether this is the separate process that may break a store. If not, it runs the test in one.
func isBreakingStore(t *testing.T) bool {
	t.Helper()
	if os.Getenv(brokenStore) != "" {
		return true
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=60s")
	child.Env = append(os.Environ(), brokenStore+"=1", "GORACE=atexit_sleep_ms=0")
	if output, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
	return false
}

// TestMain runs the tests, or the server that TestAcknowledgedWritesSurviveKill kills.
func TestMain(m *testing.M) {
	if os.Getenv(brokenStore) != "" {
		os.Exit(m.Run())
	}
	if dir := os.Getenv(serverDir); dir != "" {
		serveUntilKilled(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

// testControl is a control plane that records the registration of its node.
type testControl struct {
	*solo.Control
	once       sync.Once
	registered chan struct{} // closed at the first registration
}

func newTestControl() *testControl {
	control, err := solo.New("header:X-Shard-Key")
	if err != nil {
		panic(err)
	}
	return &testControl{Control: control, registered: make(chan struct{})}
}

func (c *testControl) Register(ctx context.Context, r api.Registration) (api.RegisterResponse, error) {
	c.once.Do(func() { close(c.registered) })
	return c.Control.Register(ctx, r)
}

func testConfig(control nodesvc.ControlPlane, dir string) Config {
	config := NewConfig()
	config.Listen = "127.0.0.1:0"
	config.Node.ID = solo.Node
	config.Node.ControlPlane = control
	config.Node.DataDir = dir
	config.Store = StoreDisk
	if dir == "" {
		config.Store = StoreMemory
	}
	return config
}

// openServer opens a node, and waits until it serves every slot. If dir is empty, its store is in memory.
func openServer(t testing.TB, dir string) *Server {
	t.Helper()
	control := newTestControl()
	server, err := Open(testConfig(control, dir))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Close(context.Background()); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	select {
	case <-control.registered:
	case <-server.Done():
		t.Fatal(server.Err())
	}
	if err := awaitSlots(server); err != nil {
		t.Fatal(err)
	}
	return server
}

// awaitSlots waits until the node serves its slots.
func awaitSlots(server *Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	return wait.Poll(ctx, func() error {
		if view, served := server.node.View(), server.node.Stats().Slots; view == nil || served < view.Table.Bits.Slots() {
			return fmt.Errorf("the node is primary of only %d slots", served)
		}
		got, err := try(server, "GET", "/kv/none", nil, api.HeaderKey+": acme")
		if err != nil || got.status != http.StatusNotFound {
			return fmt.Errorf("the node does not serve its slots: %v, %w", got, err)
		}
		return nil
	})
}

// onBothStores runs a test on servers with each kind of store.
func onBothStores(t *testing.T, test func(t *testing.T, server *Server)) {
	t.Run("memory", func(t *testing.T) { test(t, openServer(t, "")) })
	t.Run("disk", func(t *testing.T) { test(t, openServer(t, t.TempDir())) })
}

type response struct {
	status int
	header http.Header
	body   string
}

// do sends a request with the sharding key acme. header has lines such as "Name: value".
func do(t testing.TB, server *Server, method, path, body string, header ...string) response {
	t.Helper()
	return doWithoutKey(t, server, method, path, body, append(header, api.HeaderKey+": acme")...)
}

func doWithoutKey(t testing.TB, server *Server, method, path, body string, header ...string) response {
	t.Helper()
	got, err := try(server, method, path, strings.NewReader(body), header...)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func try(server *Server, method, path string, body io.Reader, header ...string) (response, error) {
	request, err := http.NewRequest(method, "http://"+server.Addr()+path, body)
	if err != nil {
		return response{}, err
	}
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Add(name, value)
	}
	transport := &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: time.Minute}
	got, err := transport.RoundTrip(request)
	if err != nil {
		return response{}, err
	}
	defer got.Body.Close()
	content, err := io.ReadAll(got.Body)
	return response{status: got.StatusCode, header: got.Header, body: string(content)}, err
}

// expect fails the test unless the response has this status and, if code is not empty, that problem code.
func expect(t testing.TB, what string, got response, status int, code api.Code) {
	t.Helper()
	if got.status != status || code != "" && !strings.Contains(got.body, fmt.Sprintf(`"code":%q`, code)) {
		t.Errorf("%s: %d %.200s, want %d %s", what, got.status, got.body, status, code)
	}
}
