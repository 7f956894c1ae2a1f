package peer

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/wait"
)

// TestAddressOfAnotherCluster checks that two nodes of different clusters do not connect if one has the address of a node that
// the other looks for. Each logs that once, and the node keeps trying until it finds the right one.
func TestAddressOfAnotherCluster(t *testing.T) {
	foreign := testHello("b")
	foreign.Cluster = "ffeeddccbbaa99887766554433221100"
	logA, logB := logs.New(t), logs.New(t)
	dials := make(chan struct{}, 1024)
	dial := DialHTTP(dialTCP)
	found := &channelHandler{connected: make(chan Hello, 1), disconnected: make(chan Hello, 1), frames: make(chan []byte, 1)}
	a := Open(Config{Self: testHello("a"), Handler: found, Logger: logA.Logger(), Dial: func(ctx context.Context, node api.NodeID, address string) (net.Conn, error) {
		dials <- struct{}{}
		return dial(ctx, node, address)
	}})
	b := Open(Config{Self: foreign, Handler: &recorder{}, Logger: logB.Logger(), Dial: dial})
	right := Open(Config{Self: testHello("b"), Handler: &recorder{}, Dial: dial})
	defer func() { _, _, _ = a.Close(), b.Close(), right.Close() }()

	a.Follow([]api.SlotNode{{ID: "b", Address: serveNode(t, b)}})
	for range 5 {
		<-dials
	}
	for name, log := range map[string]*logs.Recorder{"a": logA, "b": logB} {
		if lines := log.From(slog.LevelWarn); len(lines) != 1 || !strings.Contains(lines[0].Fields["error"].(string), "cluster") {
			t.Errorf("node %s has logged %v", name, lines)
		}
	}
	right.Follow([]api.SlotNode{{ID: "a", Address: "127.0.0.1:1"}})
	a.Follow([]api.SlotNode{{ID: "b", Address: serveNode(t, right)}})
	select {
	case hello := <-found.connected:
		if hello.Cluster != testHello("b").Cluster {
			t.Errorf("connected to %+v", hello)
		}
	case <-time.After(wait.Limit):
		t.Error("the nodes did not connect")
	}
}
