package controlplane

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/tests/wait"
)

// TestCrashedNodeIsDownAtOnce: a node that refuses connections and sends no beats is down long before its ttl has passed. One of
// the two is not enough: a firewall may refuse the leader, and a process may hang.
func TestCrashedNodeIsDownAtOnce(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.Replicas, config.Settings.SlotBits = api.StateManaged, 2, api.SlotBitsMin
	})
	listeners := make(map[api.NodeID]net.Listener)
	var nodes []api.Registration
	for i, id := range []api.NodeID{"crashed", "firewalled", "healthy", "hung"} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		listeners[id] = listener
		node := managed(id, i+1)
		node.Address = listener.Addr().String()
		nodes = append(nodes, node)
	}
	l.registerTogether(nodes...)
	for id := range listeners {
		beat(l, id)
	}
	wait.For(t, "slots on all nodes", func() bool { return len(l.first.local.State().Slots.Held()) == len(listeners) })
	_ = listeners["crashed"].Close()
	_ = listeners["firewalled"].Close()
	wait.For(t, "the crashed node to be down", func() bool {
		beat(l, "firewalled")
		beat(l, "healthy", "crashed", "firewalled", "hung", "unknown", "")
		return l.first.local.State().Nodes.Get("crashed").Status == api.NodeDown
	})
	wait.For(t, "the firewalled node to be up", func() bool { // on a slow machine, its beats may have been late
		beat(l, "firewalled")
		return l.first.local.State().Nodes.Get("firewalled").Status == api.NodeUp
	})
	state := l.first.local.State()
	if node := state.Nodes.Get("hung"); node.Status == api.NodeDown {
		t.Error("the node that hangs is down before its ttl has passed")
	}
	if held := state.Slots.Held()[state.Nodes.Get("crashed").Index]; held > 0 {
		t.Errorf("%d slots have not failed over", held)
	}
	changes, _ := state.History().Changes(0, 10)
	if !slices.ContainsFunc(changes, func(change *history.Change) bool {
		return change.Node == "crashed" && strings.Contains(change.Detail, "its process has ended")
	}) {
		t.Error("history does not say why the node is down")
	}
}

// TestListenerClosesLast: the leader's first connection may reach a process that is ending. That must not delay the failover by a beat.
func TestListenerClosesLast(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := listener.Addr().String()
	if refusesSoon(t.Context(), transport.Security{}, "n1", address) {
		t.Error("a node that listens refuses connections")
	}

	closeListener := transport.ConnWrapper(func(conn net.Conn) net.Conn {
		_ = listener.Close()
		return conn
	})
	if !refusesSoon(t.Context(), transport.Security{DialWrapper: &closeListener}, "n1", address) {
		t.Error("a node that has accepted one last connection does not refuse connections")
	}
}

func beat(l lone, id api.NodeID, lost ...api.NodeID) {
	l.t.Helper()
	if problem := l.first.beats.Beat(id, api.Beat{Links: &api.Links{Lost: lost}}, time.Now()); problem != nil {
		l.t.Fatal(problem)
	}
}
