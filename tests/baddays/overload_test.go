//go:build e2e && linux

package baddays

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

var overloadTime = flag.Duration("overload-time", 30*time.Second, "how long TestOverloadIsNoCut loads the cluster")

const (
	busyLoops       = 10
	clientsPerProxy = 64
	// progressInterval is how often the test prints its count of requests.
	progressInterval = time.Minute
)

// TestOverloadIsNoCut sends as many requests as the cluster takes, on a machine whose cores are busy anyway. Requests may fail, but the
// leader must take no node or proxy for cut off, and no acknowledged write may be lost.
func TestOverloadIsNoCut(t *testing.T) {
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	segment, err := hosts.NewSegment(slices.Concat(nodeHosts, proxyHosts)...)
	must(t, err)
	n := startNetwork(t, segment, false)
	checked := n.startLoad("p2")
	n.await("all keys to respond", checked.allRespondAfter(time.Now()))

	var loops []*cluster.Process
	for i := range busyLoops {
		loops = append(loops, cluster.Run(t, fmt.Sprint("loop", i), "sh", "-c", "while :; do :; done"))
	}
	n.saturate(*overloadTime)
	for _, loop := range loops {
		loop.Kill()
	}

	n.await("a whole cluster", n.checkWhole)
	n.await("all keys to respond at the end", checked.allRespondAfter(time.Now()))
	t.Logf("longest wait of a key: %v", checked.finish().longestWait.Round(time.Millisecond))
	for _, member := range n.members {
		member.CheckNoCutOff()
	}
	history, err := n.command("ring", "history").CombinedOutput()
	must(t, err)
	t.Logf("stead ring history:\n%s", history)
}

// saturate writes through all proxies without a pause.
func (n *network) saturate(length time.Duration) {
	ctx, cancel := context.WithTimeout(n.t.Context(), length)
	defer cancel()
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clientsPerProxy}}
	defer client.CloseIdleConnections()
	var acknowledged, failed atomic.Int64
	var clients sync.WaitGroup
	for _, proxy := range proxyHosts {
		for i := range clientsPerProxy {
			url := fmt.Sprintf("http://%s:8080/kv/load-%s-%d", n.segment.Address(proxy), proxy, i)
			clients.Go(func() {
				for ctx.Err() == nil {
					if putValue(ctx, client, url) {
						acknowledged.Add(1)
					} else if ctx.Err() == nil {
						failed.Add(1)
					}
				}
			})
		}
	}
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(progressInterval):
		}
		n.t.Logf("%d writes were acknowledged, %d have failed", acknowledged.Load(), failed.Load())
	}
	clients.Wait()
	if acknowledged.Load() == 0 {
		n.t.Error("no write was acknowledged")
	}
}

func putValue(ctx context.Context, client *http.Client, url string) (isAcknowledged bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader("value"))
	if err != nil {
		return false
	}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode/100 == 2
}
