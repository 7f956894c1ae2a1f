// Package delivery has the table of cases that all implementations of delivery must pass: the proxy, and the clients for Go, Node.js and
// Python. The table is testdata/cases.json. This package runs it for the first two; the others read the file in their own tests.
//
// In each case, the ring has the nodes n1 and n2. n1 holds all slots with epoch 5, and the key rule is header:X-Key. The request has no
// body, and there is an idle connection to n1.
package delivery

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

//go:embed testdata/cases.json
var table []byte

type testCase struct {
	Name     string
	Method   string
	Headers  map[string]string
	NoKey    api.NoKey  `json:"no_key"` // the cluster's setting; reject by default
	Down     api.NodeID // a node that is down by the ring
	Attempts []attempt  // all that nodes receive, in order
	Want     string     // a status, or the code of a problem; clients return an error instead of owner_failed
}

// attempt is a request that a node must receive, and its response.
type attempt struct {
	Node    api.NodeID
	Epoch   string // of the request
	Status  int    // 0: the node closes the connection without a response
	Headers map[string]string
}

// casePath is the path of a case's request. Nodes respond to all other requests with 200.
const casePath = "/case"

// Run runs all cases. open returns an implementation that routes by a ring.
func Run(t *testing.T, open func(*testing.T, *ring.View) http.RoundTripper) {
	var cases []testCase
	if err := json.Unmarshal(table, &cases); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			nodes := &nodes{attempts: c.Attempts}
			via := open(t, c.ring(t, nodes.start(t, "n1"), nodes.start(t, "n2")))
			send(t, via, http.MethodGet, "/", map[string]string{"X-Key": "acme"}) // leaves the idle connection
			if got := send(t, via, c.Method, casePath, c.Headers); got != c.Want {
				t.Errorf("got %s, want %s", got, c.Want)
			}
			nodes.check(t)
		})
	}
}

func (c testCase) ring(t *testing.T, nodes ...ring.Node) *ring.View {
	table := ring.NewTable(api.ClusterID(strings.Repeat("c1", 16)), api.SlotBitsMin, 1)
	table.Version, table.Nodes = api.Version{Generation: 1, Number: 1}, nodes
	for i, node := range nodes {
		if node.ID == c.Down {
			table.Nodes[i].Status = ring.StatusDown
		}
	}
	for slot := range table.Owners {
		table.Owners[slot], table.Epochs[slot] = 0, 5
	}
	view, err := ring.NewView(api.Settings{
		Service: "test", State: api.StateNone, Keys: []string{"header:X-Key"}, NoKey: cmp.Or(c.NoKey, api.NoKeyReject),
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("0", 32),
	}, table)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

// send returns the result of a request, in the form of Want.
func send(t *testing.T, via http.RoundTripper, method, path string, headers map[string]string) string {
	request, err := http.NewRequestWithContext(t.Context(), method, "http://shop.example"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range headers {
		request.Header.Set(name, value)
	}
	response, err := via.RoundTrip(request)
	if err != nil {
		t.Log(err)
		return string(api.CodeOwnerFailed)
	}
	defer response.Body.Close()
	var problem struct{ Code string }
	if body, _ := io.ReadAll(response.Body); json.Unmarshal(body, &problem) == nil {
		return problem.Code
	}
	return strconv.Itoa(response.StatusCode)
}

// nodes respond as the attempts of a case say.
type nodes struct {
	attempts []attempt

	mu       sync.Mutex
	received []attempt // with node and epoch
}

func (n *nodes) start(t *testing.T, id api.NodeID) ring.Node {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != casePath {
			return
		}
		next := n.receive(attempt{Node: id, Epoch: r.Header.Get(api.HeaderEpoch)})
		if next.Status == 0 {
			panic(http.ErrAbortHandler)
		}
		for name, value := range next.Headers {
			w.Header().Set(name, value)
		}
		w.WriteHeader(next.Status)
	}))
	t.Cleanup(server.Close)
	return ring.Node{ID: id, Address: server.Listener.Addr().String(), Status: ring.StatusUp}
}

// receive records an attempt, and returns how to respond.
func (n *nodes) receive(got attempt) attempt {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.received = append(n.received, got)
	if len(n.received) > len(n.attempts) {
		return attempt{Status: http.StatusOK}
	}
	return n.attempts[len(n.received)-1]
}

func (n *nodes) check(t *testing.T) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.EqualFunc(n.received, n.attempts, func(a, b attempt) bool { return a.Node == b.Node && a.Epoch == b.Epoch }) {
		t.Errorf("the nodes received %v, want %v", n.received, n.attempts)
	}
}
