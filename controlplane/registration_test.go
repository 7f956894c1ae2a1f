package controlplane

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// registered has the fields of a registration's response or refusal that tell a user what to do.
type registered struct{ Note, Next string }

// expectAdvice sends a registration as a user would type it. want is a part of the note, or of what a refusal advises.
func (c *cluster) expectAdvice(body string, wantStatus int, want string) {
	c.t.Helper()
	var got registered
	status := c.send(http.MethodPost, "/v1/nodes", json.RawMessage(body), &got)
	if status != wantStatus || !strings.Contains(got.Note+got.Next, want) {
		c.t.Errorf("%s: %d %+v, want %d and %q", body, status, got, wantStatus, want)
	}
}

// clusterOfState is newCluster for a mode.
func clusterOfState(t *testing.T, state api.State) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) { config.Settings.State, config.Settings.Replicas = state, 1 }}
	c.open()
	return c
}

func (c *cluster) node(id string) (node api.Node) {
	c.send(http.MethodGet, "/v1/nodes/"+id, nil, &node)
	return node
}

// TestRegistrationSaysWhatIsNext: each refusal, and each node that cannot serve yet, gets advice.
func TestRegistrationSaysWhatIsNext(t *testing.T) {
	t.Parallel()
	c := clusterOfState(t, api.StateNone)
	c.expectAdvice(`{}`, 400, `a whole one is {"id"`)
	c.expectAdvice(`{"id":"a","adress":"127.0.0.1:1"}`, 400, `a whole one is {"id"`)
	c.expectAdvice(`{"id":"a","address":"https://127.0.0.1:1"}`, 400, "without https://")
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","slot_bits":16}`, 409, "leave out slot_bits")
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","service":"other"}`, 409, "stead cluster show")
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","lease":"none"}`, 201, "to have it checked")
	c.expectAdvice(`{"id":"b","address":"127.0.0.1:1","lease":"none"}`, 409, "stead nodes remove a")
	wait.For(t, "the first node's slots", func() bool { return c.node("a").Slots > 0 })
	c.expectAdvice(`{"id":"b","address":"127.0.0.1:2"}`, 201, `POST /v1/nodes/b/beat every 250ms, or register it again with "lease":"none"`)
	c.expectAdvice(`{"id":"b","address":"127.0.0.1:2","lease":"none"}`, 200, "stead ring rebalance")
	c.send(http.MethodPost, "/v1/nodes/b/drain", nil, nil)
	c.expectAdvice(`{"id":"b","address":"127.0.0.1:2","lease":"none"}`, 200, "stead nodes undrain b")
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:3","lease":"none"}`, 200, "a was up at 127.0.0.1:1, which now gets no requests")
}

// TestOwnServerInManagedCluster: whichever field a user adds, the response leads to a cluster in which the server can serve.
func TestOwnServerInManagedCluster(t *testing.T) {
	t.Parallel()
	const way = "stead dev --state none --nodes 0"
	c := clusterOfState(t, api.StateManaged)
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1"}`, 409, way)
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","state":"managed"}`, 400, way)
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","state":"managed","lease":"none"}`, 400, way)
	c.expectAdvice(`{"id":"a","address":"127.0.0.1:1","state":"managed","store_id":"0123456789abcdef0123456789abcdef"}`, 201, way)
}

// TestFailedCheckIsShown: the node and the history have the URL and the status, until the check is corrected.
func TestFailedCheckIsShown(t *testing.T) {
	t.Parallel()
	paths := http.NewServeMux()
	paths.HandleFunc("/ok", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(paths)
	defer server.Close()
	c := clusterOfState(t, api.StateNone)
	register := func(path string) (response api.RegisterResponse) {
		body := fmt.Sprintf(`{"id":"a","address":%q,"lease":"none","check":{"http":%q,"failures":1}}`, server.Listener.Addr(), path)
		c.send(http.MethodPost, "/v1/nodes", json.RawMessage(body), &response)
		return response
	}
	register("/healthz")
	wait.For(t, "the node to be down, with the reason", func() bool {
		node := c.node("a")
		return node.Status == api.NodeDown && node.FailedCheck == "GET "+server.URL+"/healthz returned 404"
	})
	var history json.RawMessage
	c.send(http.MethodGet, "/v1/ring/changes", nil, &history)
	if !strings.Contains(string(history), "its check failed: GET "+server.URL+"/healthz") {
		t.Errorf("the history is %s", history)
	}
	if failure := register("/ok").Node.FailedCheck; strings.Contains(failure, "/healthz") {
		t.Errorf("the corrected node has the former failure: %s", failure)
	}
	wait.For(t, "the node to serve", func() bool {
		node := c.node("a")
		return node.Status == api.NodeUp && node.FailedCheck == "" && node.Slots > 0
	})
}
