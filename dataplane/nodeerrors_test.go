package dataplane

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/tests/wait"
)

// TestNodeErrors checks that recent failures are reported, at most NodeErrorsMax nodes, those with most failures first.
func TestNodeErrors(t *testing.T) {
	var list nodeErrors
	now := time.Now()
	f := func(after time.Duration, want string, givenUp ...api.NodeID) {
		t.Helper()
		if got := fmt.Sprint(list.recent(now.Add(after), givenUp)); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "[]")
	for _, stage := range []upstream.FailureStage{upstream.NotConnected, upstream.TimedOut, upstream.TimedOut, upstream.NoResponse, upstream.BadResponse, upstream.ClientFailed} {
		list.record("n1", stage, false, now)
	}
	list.record("n2", upstream.NotConnected, false, now.Add(errorWindowHalf))
	list.record("n3", upstream.ClientFailed, false, now)
	f(errorWindowHalf, "[{n1 1 2 2 false false} {n2 1 0 0 false true} {n4 0 0 0 false true}]", "n2", "n4", "n4")
	f(2*errorWindowHalf, "[{n2 1 0 0 false false}]")
	f(3*errorWindowHalf, "[]")
	if len(list.nodes) != 0 {
		t.Errorf("%d nodes are kept", len(list.nodes))
	}
	for i := range 3 * api.NodeErrorsMax {
		list.record(api.NodeID(fmt.Sprint("n", i)), upstream.BadResponse, false, now)
	}
	if got := list.recent(now, nil); len(got) != api.NodeErrorsMax {
		t.Errorf("%d nodes are reported", len(got))
	}
}

// TestNodeErrorsInBeats checks that beats report each kind of failure, and that the ring does not change.
func TestNodeErrorsInBeats(t *testing.T) {
	t.Parallel()
	silent := startNode(t, func(net.Conn, int, received) bool { return true })
	breaks := startNode(t, func(net.Conn, int, received) bool { return false })
	dead, _ := closedPort(t)
	view := ringOf(t, 1, 1, up("silent", silent.address()), up("breaks", breaks.address()), up("dead", dead))
	proxy, fake := start(t, view, func(c *Config) { c.Deadline = wait.Limit })
	requested := map[api.NodeID]bool{}
	for i := 0; len(requested) < 3; i++ {
		key := fmt.Sprint("k", i)
		if _, _, node, _ := view.Locate([]byte(key)); !requested[node.ID] {
			requested[node.ID] = true
			if setDeadline(t, proxy, wait.Limit); node.ID == "silent" {
				setDeadline(t, proxy, 2*time.Second)
			}
			ask(t, proxy, "POST /kv/"+key+" HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
		}
	}
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		reported := map[api.NodeID]api.NodeErrors{}
		for _, node := range beat.Troubles {
			reported[node.Node] = node
		}
		return reported["silent"].Timeouts == 1 && reported["breaks"].Breaks == 1 && reported["dead"].Connects > 0 && len(reported) == 3
	})
	for _, node := range proxy.first.routes.Ring().View.Table.Nodes {
		if node.Status != ring.StatusUp {
			t.Errorf("%s is %s", node.ID, node.Status)
		}
	}
}
