package node

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// TestWrongNode checks that a request that names another node or cluster is refused, and one without these names is not.
func TestWrongNode(t *testing.T) {
	const key = "Stead-Key: acme"
	cluster, otherCluster := "Stead-Cluster: "+string(testring.Cluster), "Stead-Cluster: "+strings.Repeat("9", 32)
	run := func(status int, header ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			reached := false
			got := guarded(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached = true }), header...)
			if got.Code != status || reached != (status == 200) {
				t.Errorf("%q: %d %s, want %d; the service was reached: %v", header, got.Code, got.Body, status, reached)
			}
			if status != 421 {
				return
			}
			// By these headers, a proxy distinguishes the response from that of a node that has lost the slot.
			response := got.Header()
			if !strings.Contains(got.Body.String(), `"code":"wrong_node"`) || response.Get(api.HeaderNode) != "n0" || response.Get(api.HeaderEpoch) != "" ||
				response.Get(api.HeaderCluster) != string(testring.Cluster) || response.Get("Connection") != "close" || response.Get(api.HeaderClock) != "" {
				t.Errorf("%q: %v %s", header, response, got.Body)
			}
		})
	}
	run(200, key)
	run(200, key, cluster, "Stead-Node: n0")
	run(200, key, cluster)
	run(200, key, "Stead-Node: n0")
	run(421, key, otherCluster, "Stead-Node: n0")
	run(421, key, otherCluster)
	run(421, key, cluster, "Stead-Node: n1")
	run(421, key, "Stead-Node: n1")
	run(421, key, cluster, "Stead-Node: n0", "Stead-Node: n1")
	run(421, key, "Stead-Slot: 256", otherCluster) // nothing else of the request is checked before
	run(421, otherCluster)
}

// TestWrongNodeWithoutRing checks that a node that does not know its cluster yet serves no request of another one, once it
// does.
func TestWrongNodeWithoutRing(t *testing.T) {
	run := func(status int, wait time.Duration, header ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(nil)
			node := openNode(t, testConfig(control))
			defer closeNode(t, node)
			time.AfterFunc(time.Second, func() { control.publish(testring.View(t, 7, 5, "n0")) })
			began := time.Now()
			if got := ask(t.Context(), node.Guard(http.HandlerFunc(echoRoute)), append(header, "Stead-Key: acme")...); got.Code != status || time.Since(began) != wait {
				t.Errorf("%q: %d after %v, want %d after %v", header, got.Code, time.Since(began), status, wait)
			}
		})
	}
	run(200, time.Second, "Stead-Cluster: "+string(testring.Cluster), "Stead-Node: n0")
	run(421, time.Second, "Stead-Cluster: "+strings.Repeat("9", 32), "Stead-Node: n0")
	run(421, 0, "Stead-Cluster: "+string(testring.Cluster), "Stead-Node: n1")
}
