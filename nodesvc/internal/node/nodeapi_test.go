package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/tests/wait"
)

// serveEngine serves a node with an engine on its own port.
func serveEngine(t *testing.T, f *fakeEngine, change func(*Config)) (*Node, *httptest.Server) {
	t.Helper()
	config, _ := engineConfig(t, f)
	change(&config)
	node := openNode(t, config)
	<-node.slots.Ready
	wait.For(t, "the ring", func() bool { return node.View() != nil }) // the slots can open before it has arrived
	server := httptest.NewUnstartedServer(nil)
	server.Config = endpoint.NewServer(node.logger)
	server.Config.Handler = node.Guard(noResponse(node))
	server.Start()
	t.Cleanup(func() {
		if err := node.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("close: %v", err)
		}
		server.Close()
	})
	return node, server
}

// operate sends an operator's request and returns the response and its body. The error is one of reading the body.
func operate(t *testing.T, server *httptest.Server, method, path string, body io.Reader, header ...string) (*http.Response, string, error) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, body)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Set(name, value)
	}
	response, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	whole, err := io.ReadAll(response.Body)
	return response, string(whole), err
}

// TestOperatorRequests checks the paths for operators, and who may use them.
func TestOperatorRequests(t *testing.T) {
	f := newFakeEngine(replication.Serving)
	f.onBackup = func(w io.Writer) error {
		_, err := io.WriteString(w, "the state")
		return err
	}
	_, server := serveEngine(t, f, func(*Config) {})
	run := func(method, path string, status int, want string, header ...string) {
		t.Helper()
		response, body, err := operate(t, server, method, path, strings.NewReader("a state"), header...)
		if err != nil || response.StatusCode != status || !strings.Contains(body, want) {
			t.Errorf("%s %s: %d %s (%v), want %d %s", method, path, response.StatusCode, body, err, status, want)
		}
	}
	const actor, stamp = "Stead-Actor: root", "Stead-Key: acme"
	run("GET", "/.stead/slots", 200, `"role":"backup"`)
	run("GET", "/.stead/slots/3/digest", 200, `{"slot":3,"seq":9,"digest":"0102`)
	run("GET", "/.stead/slots/3/state", 200, "the state", actor)
	run("PUT", "/.stead/slots/3/state", 409, "not empty", actor)
	run("PUT", "/.stead/slots/3/state?over=true", 204, "", actor)
	run("POST", "/.stead/slots/3/check", 204, "", actor)
	run("POST", "/.stead/slots/3/check", 403, "does not name the operator")
	if f.restored != "a state" {
		t.Errorf("restored %q", f.restored)
	}
	// Invalid requests, and requests that came through a proxy.
	run("PUT", "/.stead/slots/3/state?over=perhaps", 400, "over", actor)
	run("GET", "/.stead/slots/256/state", 400, "from 0 to 255", actor)
	run("GET", "/.stead/slots/x/digest", 400, "slot")
	run("GET", "/.stead/other", 404, "not served")
	run("GET", "/.stead/slots", 403, "operators", stamp)
	run("GET", "/.stead/slots/3/state", 403, "Stead-Actor")
	run("PUT", "/.stead/slots/3/state", 403, "Stead-Actor")
	run("GET", "/.stead/peer", 400, "Upgrade")
	// Requests for a node that had this address before.
	run("GET", "/.stead/slots", 421, "wrong_node", "Stead-Cluster: "+strings.Repeat("9", 32))
	run("PUT", "/.stead/slots/3/state?over=true", 421, "wrong_node", actor, "Stead-Node: n7")

	response, _, _ := operate(t, server, "GET", "/.stead/slots/3/state", nil, actor)
	if response.Header.Get(api.HeaderEpoch) != "5" || response.Header.Get(api.HeaderSeq) != "9" {
		t.Errorf("state of epoch %q, seq %q", response.Header.Get(api.HeaderEpoch), response.Header.Get(api.HeaderSeq))
	}
	f.setStatus(replication.NotServedHere, 6, "n1")
	response, _, _ = operate(t, server, "GET", "/.stead/slots/3/state", nil, actor)
	if response.StatusCode != 421 || response.Header.Get(api.HeaderOwner) != "n1" {
		t.Errorf("for a slot of another node: %d, owner %q", response.StatusCode, response.Header.Get(api.HeaderOwner))
	}
}

// TestIncompleteState checks that neither a client nor the engine mistakes a part of a state for the whole.
func TestIncompleteState(t *testing.T) {
	f := newFakeEngine(replication.Serving)
	f.onBackup = func(w io.Writer) error {
		_, err := io.WriteString(w, strings.Repeat("x", 64<<10))
		return errors.Join(err, errUnreachable)
	}
	_, server := serveEngine(t, f, func(*Config) {})
	if response, body, err := operate(t, server, "GET", "/.stead/slots/3/state", nil, "Stead-Actor: root"); err == nil {
		t.Errorf("an incomplete response looks complete: %d, %d bytes", response.StatusCode, len(body))
	}
	body := io.MultiReader(strings.NewReader("a part"), failing{})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, server.URL+"/.stead/slots/3/state?over=1", body)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(api.HeaderActor, "root")
	if response, err := server.Client().Do(request); err == nil {
		t.Errorf("an incomplete body was accepted: %s", response.Status)
		response.Body.Close()
	}
}

// failing is a body that cannot be read.
type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errUnreachable }

// TestNodesConnect checks that one node connects to another through its guard, and that the engines of both are
// notified. It uses the other node's name, which it looked up before the name server failed.
func TestNodesConnect(t *testing.T) {
	names := nameserver.Start(t)
	names.Set("n2.test", "127.0.0.1")
	known := resolver.New(names.Resolver())
	t.Cleanup(known.Close)
	known.Prepare("n2.test:80")
	<-names.Answered("n2.test")
	names.Silence()

	one, two := newFakeEngine(replication.Serving), newFakeEngine(replication.Serving)
	first, _ := serveEngine(t, one, func(c *Config) { c.Security.Resolver = known })
	second, server := serveEngine(t, two, func(c *Config) { c.ID = "n2" })
	address := strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "n2.test", 1)
	first.slots.Opened.Load().Peers.Follow([]api.SlotNode{{ID: "n2", Address: address, Status: api.NodeUp}})
	wait.For(t, "the nodes to connect", func() bool {
		_, out := first.slots.Opened.Load().Peers.Peer("n2")
		_, in := second.slots.Opened.Load().Peers.Peer("n0")
		return out && in
	})
	wait.For(t, "the engine to be notified", func() bool {
		two.mu.Lock()
		defer two.mu.Unlock()
		return len(two.connected) == 1 && two.connected[0].Store == first.registration.StoreID
	})
}
