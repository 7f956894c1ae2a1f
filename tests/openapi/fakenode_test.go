package openapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
)

// nodeResponses has the responses of a node by what follows api.NodeKeysPath: an http.HandlerFunc, or a value that is sent as JSON.
type nodeResponses map[string]any

// fakeNode serves all slots of a member's cluster.
type fakeNode struct {
	member    member
	responses atomic.Pointer[nodeResponses]
}

func startFakeNode(t *testing.T) *fakeNode {
	n := &fakeNode{member: startWith(t, api.StateManaged, 1)}
	n.respondWith(nodeResponses{})
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.member.send("POST", apiRequest{path: "/v1/nodes", body: fmt.Sprintf(
		`{"id":"n1","address":%q,"state":"managed","store_id":"%032x","ttl":"10m","meta":{"stead.kind":"per-key","stead.deploy":"true"}}`, server.Listener.Addr(), 1)})
	n.member.await("/v1/cluster", func(_ int, body []byte) bool {
		var cluster api.Cluster
		return json.Unmarshal(body, &cluster) == nil && cluster.Unassigned == 0
	})
	return n
}

func (n *fakeNode) respondWith(responses nodeResponses) { n.responses.Store(&responses) }

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch response := (*n.responses.Load())[strings.TrimPrefix(r.URL.Path, api.NodeKeysPath)].(type) {
	case nil:
		http.NotFound(w, r)
	case http.HandlerFunc:
		response(w, r)
	default:
		_ = json.NewEncoder(w).Encode(response)
	}
}
