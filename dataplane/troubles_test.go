package dataplane

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/wait"
)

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
