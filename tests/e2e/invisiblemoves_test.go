//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// onceClient does not repeat a request that fails, as net/http does with some.
var onceClient = &fasthttp.Client{MaxConnsPerHost: 256, MaxIdemponentCallAttempts: 1,
	ReadTimeout: cluster.Timeout, WriteTimeout: cluster.Timeout}

// sendOnce sends a request, and does not repeat it if it fails.
func sendOnce(method, target string, value []byte) (resp, error) {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	request.Header.SetMethod(method)
	request.SetRequestURI(target)
	request.SetBody(value)
	err := onceClient.Do(request, response)
	got := resp{status: response.StatusCode(), body: bytes.Clone(response.Body())}
	if retryAfter := response.Header.Peek("Retry-After"); retryAfter != nil {
		got.header = http.Header{"Retry-After": {string(retryAfter)}}
	}
	return got, err
}

// TestMovesAreInvisible: a node joins and another is drained, under load on the slots of the latter. No request fails,
// and every acknowledged write is there. `make bench-handover` measures how long requests take then.
func TestMovesAreInvisible(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const slots, keys, interval = 256, 16, 50 * time.Millisecond
	for _, replicas := range []int{1, 2, 3} {
		t.Run(fmt.Sprintf("R=%d", replicas), func(t *testing.T) {
			t.Parallel()
			c := startManaged(t, replicas, 3, slots)
			load := startSteadyLoad(t, c, sendOnce, keysOf(t, c, "n1", keys), interval)
			c.AddNode()
			awaitMoved(t, c, "n4", func(slots int) bool { return slots > 0 })
			stead(t, c, "nodes", "drain", "n1")
			awaitMoved(t, c, "n1", func(slots int) bool { return slots == 0 })
			c.Settle()
			load.end()
			load.checkNoFailures(t, 5*keys)
		})
	}
}

func awaitMoved(t *testing.T, c *cluster.Cluster, id api.NodeID, enough func(slots int) bool) {
	t.Helper()
	c.Await("slots of "+string(id)+" to move", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, id)
		return err == nil && enough(node.Slots)
	})
}
