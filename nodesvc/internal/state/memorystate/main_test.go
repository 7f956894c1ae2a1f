package memorystate

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testNode can be made to fail, or to wait before it replicates.
type testNode struct {
	*node.Node
	beforeUpdate func() error // nil: nothing happens
	isReplica    atomic.Bool
	takeovers    atomic.Uint64
}

// Epoch implements Node.
func (n *testNode) Epoch(slot api.Slot) (api.Epoch, bool) {
	epoch, serves := n.Node.Epoch(slot)
	return epoch + api.Epoch(n.takeovers.Load()), serves && !n.isReplica.Load()
}

func (n *testNode) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	return n.Node.Update(ctx, key, func() ([]byte, error) {
		record, err := propose()
		if err == nil && record != nil && n.beforeUpdate != nil {
			err = n.beforeUpdate()
		}
		return record, err
	})
}

// harness is a service behind a States.
type harness struct {
	t      *testing.T
	node   *testNode
	store  *keystate.Store
	states *States
	local  *httptest.Server
	front  *httptest.Server
}

// newHarness opens a node whose requests service gets.
func newHarness(t *testing.T, service http.HandlerFunc) *harness {
	t.Helper()
	control, err := solo.New("header:X-Shard-Key")
	if err != nil {
		t.Fatal(err)
	}
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	h := &harness{t: t, store: store}
	config := node.NewConfig()
	config.ID, config.Advertise, config.ControlPlane, config.Service = solo.Node, "127.0.0.1:1", control, store
	node, err := node.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	h.node = &testNode{Node: node}
	h.states = New(Config{Node: h.node, Store: store, Set: keystate.ValueRecord, Append: keystate.AppendRecord})
	h.states.pollAfter = time.Hour
	h.local = httptest.NewServer(h.states.Local())
	h.front = httptest.NewServer(h.handler(service))
	t.Cleanup(func() {
		h.front.Close()
		h.local.Close()
		if err := errors.Join(node.Close(context.Background()), store.Close()); err != nil {
			t.Error(err)
		}
		h.states.Close()
		http.DefaultClient.CloseIdleConnections()
	})
	wait.For(t, "the node to be ready", func() bool { return node.Ready() == nil })
	return h
}

// handler returns the way of requests to a service.
func (h *harness) handler(service http.HandlerFunc) http.Handler {
	return h.node.Guard(gate.New(gate.Config{Node: h.node.Node, Keepers: []gate.Keeper{h.states}}).Handler(service))
}

type answer struct {
	status int
	header http.Header
	body   string
}

// send sends a request for the key acme. header has lines such as "Name: value".
func send(t *testing.T, method, url, body string, header ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(api.HeaderKey, "acme")
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Error(err)
		return answer{}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Error(err)
	}
	return answer{response.StatusCode, response.Header, string(text)}
}

// client sends a request as a client does, by way of the guard.
func (h *harness) client(method, path, body string) answer {
	h.t.Helper()
	return send(h.t, method, h.front.URL+path, body)
}

// call sends a request as the service does.
func (h *harness) call(method, body string, header ...string) answer {
	h.t.Helper()
	return send(h.t, method, h.local.URL+"/state", body, header...)
}

// common returns the state that is replicated.
func (h *harness) common() string {
	key := []byte("acme")
	value, err := h.store.Value(h.node.View().Slot(key), key)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.t.Error(err)
	}
	return string(value)
}

// respond writes a response with a state before the body.
func respond(w http.ResponseWriter, version, state, body string) {
	respondWith(w, HeaderStateLength, version, state, body)
}

// respondWith writes a response with a state or record before the body. header says how long that is.
func respondWith(w http.ResponseWriter, header, version, change, body string) {
	w.Header().Set(HeaderState, version)
	w.Header().Set(header, itoa(len(change)))
	w.Header().Set("Content-Length", itoa(len(change)+len(body)))
	_, _ = io.WriteString(w, change+body)
}
