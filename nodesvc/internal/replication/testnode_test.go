package replication

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/wait"
)

// testNode is one engine with its service and log. It implements peer.Network and Control for the engine.
type testNode struct {
	*Engine
	cluster *testCluster
	self    api.Replica
	service *mapService
	log     slotlog.Store
	inbox   *inbox

	serviceFull atomic.Bool // what Config.IsServiceFull returns

	bulkCalls atomic.Int64 // of SendBulk
	received  atomic.Int64 // what LastReceived returns, in nanoseconds of Unix time
}

func openTestNode(tc *testCluster, id api.NodeID) *testNode {
	tc.t.Helper()
	log, err := slotlog.OpenDisk(filepath.Join(tc.dir, string(id)), slotlog.DiskOptions{})
	if err != nil {
		tc.t.Fatal(err)
	}
	n := &testNode{cluster: tc, self: api.Replica{Node: id, Store: storeID(id)}, service: newMapService(), log: log, inbox: newInbox()}
	var service Service = n.service
	if tc.sizer != nil {
		tc.sizer.mapService, service = n.service, tc.sizer
	}
	if tc.used != nil {
		service = idleService{n.service, tc.used}
	}
	var alarms Alarms
	if tc.serviceOn != nil {
		m := tc.machines[id]
		if m == nil {
			m = newMachine(1)
			tc.machines[id] = m
		}
		service, alarms = tc.serviceOn(m), recordsAlarms{m}
		m.start(service, 0)
	}
	n.Engine, err = Open(Config{
		Self: n.self, Bits: testBits, Service: service, Alarms: alarms, Log: log, Network: n, Control: n, WithoutLog: tc.withoutLog,
		AckTimeout: tc.ackTimeout, LogBytes: tc.logBytes, IsServiceFull: n.serviceFull.Load,
	})
	if err != nil {
		tc.t.Fatal(err)
	}
	return n
}

func storeID(id api.NodeID) api.StoreID { return api.StoreID(fmt.Sprintf("%032x", string(id))) }

func (n *testNode) close() {
	n.inbox.close()
	_ = n.Close()
	if err := n.log.Close(); err != nil {
		n.cluster.t.Error(err)
	}
}

// inbox runs the functions that deliver messages to a node, in order, until it is closed.
type inbox struct {
	mu     sync.Mutex
	filled *sync.Cond
	queue  []func()
	closed bool
	done   chan struct{}
}

func newInbox() *inbox {
	in := &inbox{done: make(chan struct{})}
	in.filled = sync.NewCond(&in.mu)
	go in.run()
	return in
}

func (in *inbox) add(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.queue = append(in.queue, f)
	in.filled.Signal()
}

func (in *inbox) run() {
	defer close(in.done)
	for {
		in.mu.Lock()
		for len(in.queue) == 0 && !in.closed {
			in.filled.Wait()
		}
		if in.closed {
			in.mu.Unlock()
			return
		}
		f := in.queue[0]
		in.queue = in.queue[1:]
		in.mu.Unlock()
		f()
	}
}

func (in *inbox) close() {
	in.mu.Lock()
	in.closed = true
	in.filled.Signal()
	in.mu.Unlock()
	<-in.done
}

func (n *testNode) hello() peer.Hello {
	return peer.Hello{Node: n.self.Node, Store: n.self.Store, Nonce: fmt.Sprintf("%p", n)}
}

// peerNode returns another node, or nil if it does not run or the connection to it is cut.
func (n *testNode) peerNode(to api.NodeID) *testNode {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if n.cluster.cut[[2]api.NodeID{n.self.Node, to}] {
		return nil
	}
	return n.cluster.running[to]
}

func (n *testNode) Send(to api.NodeID, kind uint8, body []byte) error {
	other := n.peerNode(to)
	if other == nil {
		return peer.ErrNotConnected
	}
	from := n.hello()
	other.inbox.add(func() { other.Receive(from, kind, body) })
	return nil
}

func (n *testNode) SendBulk(ctx context.Context, to api.NodeID, kind uint8, body []byte) error {
	n.cluster.mu.Lock()
	bulk := n.cluster.bulk
	n.cluster.mu.Unlock()
	n.bulkCalls.Add(1)
	select {
	case <-bulk:
		return n.Send(to, kind, bytes.Clone(body))
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *testNode) Peer(node api.NodeID) (peer.Hello, bool) {
	if other := n.peerNode(node); other != nil {
		return other.hello(), true
	}
	return peer.Hello{}, false
}

func (n *testNode) LastReceived(api.NodeID) time.Time { return time.Unix(0, n.received.Load()) }

func (n *testNode) Follow([]api.SlotNode) {}

// Propose decides on proposals as the control plane does, and sends the results to all nodes.
func (n *testNode) Propose(_ context.Context, proposals []api.SlotProposal) (results api.ProposalResults, err error) {
	tc := n.cluster
	tc.mu.Lock()
	tc.index++
	for _, p := range proposals {
		kind, _ := ownership.ParseKind(p.Kind)
		current := tc.configs[p.Slot]
		next, refusal := ownership.Decide(asConfig(current), ownership.Proposal[api.Replica]{
			Kind: kind, By: n.self, Base: p.Base, Primary: api.Replica{Node: p.Primary, Store: tc.nodes[p.Primary].Store}, ISR: p.ISR, Silent: p.Silent,
		}, tc.stateFor(current))
		if refusal == ownership.Accepted {
			tc.configs[p.Slot] = withConfig(current, next)
		}
		results.Verdicts = append(results.Verdicts, api.ProposalResult{Config: tc.configs[p.Slot], Refusal: string(refusal)})
	}
	results.Cursor = api.SlotCursor{Generation: 1, Index: tc.index}
	tc.mu.Unlock()
	tc.sendConfigs()
	return results, nil
}

// stateFor returns what a decision about a slot depends on. tc.mu is held.
func (tc *testCluster) stateFor(c api.SlotConfig) ownership.ClusterState[api.Replica] {
	return ownership.ClusterState[api.Replica]{
		Replicas:   tc.settings.Replicas,
		Registered: func(replica api.Replica) bool { return tc.nodes[replica.Node].Store == replica.Store },
		Up:         func(replica api.Replica) bool { return tc.nodes[replica.Node].Status == api.NodeUp },
		Wanted:     func(replica api.Replica) bool { return slices.Contains(c.Want, replica.Node) },
		Missing: func(isr []api.Replica) (missing int) {
			for _, id := range c.Want {
				if !slices.ContainsFunc(isr, func(replica api.Replica) bool { return replica.Node == id }) {
					missing++
				}
			}
			return missing
		},
	}
}

// receive has an engine receive a message of another store.
func receive(e *Engine, from api.Replica, m message) {
	e.Receive(peer.Hello{Node: from.Node, Store: from.Store}, m.kind(), m.append(nil))
}

func (n *testNode) receive(from api.Replica, m message) { receive(n.Engine, from, m) }

// awaitServing waits until the node serves a slot.
func (n *testNode) awaitServing(t *testing.T, slot api.Slot) {
	t.Helper()
	wait.For(t, fmt.Sprintf("%s to serve slot %d", n.self.Node, slot), func() bool { return n.SlotStatus(slot).State == Serving })
}

func (n *testNode) put(t *testing.T, slot api.Slot, key, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	retry(t, "put "+key, func() error {
		_, err := n.Update(ctx, slot, []byte(key), func() ([]byte, error) { return []byte(key + "=" + value), nil })
		return err
	})
}

func (n *testNode) get(t *testing.T, slot api.Slot, key, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	var got string
	retry(t, "get "+key, func() error {
		return n.Read(ctx, slot, func() error { got = n.service.get(slot, key); return nil }, false)
	})
	if got != want {
		t.Errorf("%s is %q, want %q", key, got, want)
	}
}

// awaitValue waits until the node's own state has a value.
func (n *testNode) awaitValue(t *testing.T, slot api.Slot, key, want string) {
	t.Helper()
	wait.For(t, fmt.Sprintf("%s on %s", key, n.self.Node), func() bool { return n.service.get(slot, key) == want })
}

// retry calls f again as long as the node does not own the slot yet.
func retry(t *testing.T, what string, f func() error) {
	t.Helper()
	var err error
	wait.For(t, what, func() bool {
		err = f()
		return api.CodeOf(err) != api.CodeNotOwner
	})
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
