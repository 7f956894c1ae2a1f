package nodesvc_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/wait"
)

// testNode is a node of the counters service with its HTTP server.
type testNode struct {
	*nodesvc.Node
	service *counters
	server  *http.Server
	address string
}

// openTestNode opens a node on a port. Its requests go to handler, or to the counters if there is none.
func openTestNode(t *testing.T, id api.NodeID, control nodesvc.ControlPlane, dir string, handler ...http.Handler) *testNode {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := openUnguarded(t, id, listener.Addr().String(), control, dir)
	r.guard(handler...)
	go func() { _ = r.server.Serve(listener) }()
	return r
}

// openOnlyNode is openTestNode for the only node of a cluster, and returns when that serves. It has no port, so it can run in a bubble
// of synctest.
func openOnlyNode(t *testing.T, control nodesvc.ControlPlane, dir string, handler ...http.Handler) *testNode {
	t.Helper()
	r := openUnguarded(t, "n1", "127.0.0.1:1", control, dir)
	r.guard(handler...)
	awaitServing(t, r)
	return r
}

// openUnguarded opens a node that has no handler yet.
func openUnguarded(t *testing.T, id api.NodeID, address string, control nodesvc.ControlPlane, dir string) *testNode {
	t.Helper()
	config := nodesvc.NewConfig()
	service := &counters{counts: make(map[api.Slot]map[string]int)}
	config.ID, config.Advertise, config.ControlPlane = id, address, control
	config.Service, config.DataDir = service, dir
	config.DiskReserve = 1 // the test must also run on a disk that is nearly full
	config.AckTimeout, config.ParkWait, config.DrainWait = wait.Limit, wait.Limit, wait.Limit
	var err error
	if service.node, err = nodesvc.Open(config); err != nil {
		t.Fatal(err)
	}
	return &testNode{Node: service.node, service: service, address: address}
}

// guard gives the node its server.
func (r *testNode) guard(handler ...http.Handler) {
	handler = append(handler, http.HandlerFunc(r.service.Visit))
	r.server = nodesvc.NewServer(r.Guard(handler[0]), slog.New(slog.DiscardHandler)).Server
}

func awaitServing(t *testing.T, node *testNode) {
	t.Helper()
	wait.For(t, "the node to serve all slots", func() bool { return len(node.Slots()) == 1<<api.SlotBitsMin })
}

func (r *testNode) close(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), wait.Limit)
	defer cancel()
	if err := r.Leave(ctx); err != nil {
		t.Errorf("%s: %v", r.ID(), err)
	}
	if err := r.server.Shutdown(ctx); err != nil {
		t.Errorf("%s: %v", r.ID(), err)
	}
	if err := r.Close(ctx); err != nil {
		t.Errorf("%s: %v", r.ID(), err)
	}
}

// count returns the node's count for a key.
func (c *counters) count(key string) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, counts := range c.counts {
		count += counts[key]
	}
	return count
}

// visitor sends requests as a proxy does: it follows redirects to the node that serves the key.
type visitor struct {
	transport http.Transport
	addresses map[api.NodeID]string
	at        api.NodeID
	errors    []string
}

// visit returns the count in the response. It retries while no node serves the key.
func (v *visitor) visit(t *testing.T, key string) (count int) {
	t.Helper()
	wait.NoError(t, func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+v.addresses[v.at], nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set(api.HeaderKey, key)
		response, err := v.transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		owner := api.NodeID(response.Header.Get(api.HeaderOwner))
		switch {
		case response.StatusCode == http.StatusOK:
			_, _ = fmt.Sscan(string(body), &count)
			return nil
		case response.StatusCode == http.StatusMisdirectedRequest && owner != "":
			v.at = owner
		default:
			v.errors = append(v.errors, string(body))
		}
		return fmt.Errorf("no node has served %s: %s", key, body)
	})
	return count
}

// TestReplicasTakeOver checks that a replica continues the counts of a node that leaves, and that no
// request fails during that.
func TestReplicasTakeOver(t *testing.T) {
	t.Parallel()
	control := newManagedControl(2)
	dir := t.TempDir()
	one, two := openTestNode(t, "n1", control, dir), openTestNode(t, "n2", control, "")
	v := &visitor{addresses: map[api.NodeID]string{"n1": one.address, "n2": two.address}, at: "n1"}
	defer v.transport.CloseIdleConnections()
	keys := []string{"acme", "umbrella", "initech"}
	awaitServing(t, one)
	for _, key := range keys {
		v.visit(t, key)
	}
	v.errors = nil
	var closed atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		one.close(t)
		closed.Store(true)
	}()
	visits := 1
	for left := 20; left > 0; visits++ {
		for _, key := range keys {
			if count := v.visit(t, key); count != visits+1 {
				t.Fatalf("visit %d of %s was counted %d", visits+1, key, count)
			}
		}
		if closed.Load() {
			left--
		}
	}
	<-done
	if len(v.errors) > 0 {
		t.Errorf("%d visits failed during the handover, such as %s", len(v.errors), v.errors[0])
	}
	if got := two.service.count("acme"); v.at != "n2" || got != visits {
		t.Errorf("the last visit was served by %s; n2 counted %d of %d visits", v.at, got, visits)
	}
	two.close(t)
}

// TestBeatsReportLostPeers checks that a node's beats name another node whose process has ended.
func TestBeatsReportLostPeers(t *testing.T) {
	t.Parallel()
	control := newManagedControl(2)
	one, two := openTestNode(t, "n1", control, ""), openTestNode(t, "n2", control, "")
	v := &visitor{addresses: map[api.NodeID]string{"n1": one.address, "n2": two.address}, at: "n1"}
	defer v.transport.CloseIdleConnections()
	v.visit(t, "acme") // so the two are connected
	two.close(t)
	wait.For(t, "n1 to report that it has lost n2", func() bool { return slices.Contains(control.lostBy("n1"), "n2") })
	one.close(t)
}
