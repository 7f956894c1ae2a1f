package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

func testHello(node api.NodeID) Hello {
	return Hello{
		Cluster: "00112233445566778899aabbccddeeff", Node: node, Store: "store-" + api.StoreID(node), Nonce: "1",
		SlotBits: 8, State: api.StateManaged,
	}
}

// recorder is a Handler that records its calls. Receive blocks on a frame with the body "block" until release is closed.
type recorder struct {
	mu      sync.Mutex
	calls   []string
	release chan struct{}
}

func (r *recorder) record(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, fmt.Sprintf(format, args...))
}

func (r *recorder) Connected(from Hello)    { r.record("connected %s", from.Node) }
func (r *recorder) Disconnected(from Hello) { r.record("disconnected %s", from.Node) }

func (r *recorder) Receive(from Hello, kind uint8, body []byte) {
	r.record("%s %d %s", from.Node, kind, body)
	if string(body) == "block" {
		<-r.release
	}
}

// take returns the calls since it was called last.
func (r *recorder) take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	calls := r.calls
	r.calls = nil
	return calls
}

func (r *recorder) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := r.take(); !slices.Equal(got, want) {
		t.Errorf("calls of the handler: %q, want %q", got, want)
	}
}

// memoryNetwork connects managers in memory. An address is a node's id, or "old-" and the id.
type memoryNetwork struct {
	managers map[string]*Manager
	dials    atomic.Int64
	mute     atomic.Pointer[string] // bytes written to this address are lost
	down     atomic.Bool            // every dial fails
}

func (n *memoryNetwork) dial(_ context.Context, _ api.NodeID, address string) (net.Conn, error) {
	n.dials.Add(1)
	to := n.managers[strings.TrimPrefix(address, "old-")]
	if to == nil || n.down.Load() {
		return nil, errors.New("connection refused")
	}
	here, there := net.Pipe()
	to.Accept(there, "")
	return &mutableConn{Conn: here, network: n, address: address}, nil
}

type mutableConn struct {
	net.Conn
	network *memoryNetwork
	address string
}

func (c *mutableConn) NetConn() net.Conn { return c.Conn }

func (c *mutableConn) Write(p []byte) (int, error) {
	if muted := c.network.mute.Load(); muted != nil && *muted == c.address {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (n *memoryNetwork) open(id api.NodeID, handler Handler, change func(*Config)) *Manager {
	config := Config{Self: testHello(id), Handler: handler, Dial: n.dial}
	if change != nil {
		change(&config)
	}
	manager := Open(config)
	n.managers[string(id)] = manager
	return manager
}

// nodes returns nodes with these addresses.
func nodes(addresses ...string) []api.SlotNode {
	var list []api.SlotNode
	for _, address := range addresses {
		id := api.NodeID(strings.TrimPrefix(address, "old-"))
		list = append(list, api.SlotNode{ID: id, Address: address, Status: api.NodeUp})
	}
	return list
}

// pair is two connected nodes, a and b, with their handlers.
type pair struct {
	*memoryNetwork
	a, b               *Manager
	handlerA, handlerB *recorder
}

// withPair runs f with two connected nodes, in a synctest bubble.
func withPair(t *testing.T, change func(*Config), f func(t *testing.T, p *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &memoryNetwork{managers: map[string]*Manager{}}
		p := &pair{memoryNetwork: n, handlerA: &recorder{}, handlerB: &recorder{release: make(chan struct{})}}
		p.a, p.b = n.open("a", p.handlerA, change), n.open("b", p.handlerB, change)
		p.a.Follow(nodes("a", "b"))
		p.b.Follow(nodes("a", "b"))
		synctest.Wait()
		p.handlerA.expect(t, "connected b")
		p.handlerB.expect(t, "connected a")
		f(t, p)
		_, _ = p.a.Close(), p.b.Close()
	})
}

// closeA closes a, so that the test can connect to b in its place.
func (p *pair) closeA(t *testing.T) {
	t.Helper()
	_ = p.a.Close()
	synctest.Wait()
	p.handlerB.expect(t, "disconnected a")
}

// connectToB returns a connection to b on which greetings were exchanged.
func (p *pair) connectToB(t *testing.T, self Hello) net.Conn {
	t.Helper()
	here, there := net.Pipe()
	p.b.Accept(there, "")
	conn, err := handshaker{self: self, timeout: time.Second, readTimeout: time.Second}.dialled(here, "b")
	if err != nil {
		t.Fatal(err)
	}
	return conn.conn
}
