//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	killedKeys     = 40 // on each node
	killedInterval = 40 * time.Millisecond
)

// failure is a request that did not get a 2xx response.
type failure struct {
	begun, ended time.Time
	proxy        int
	method       string
	response     resp
	err          error
}

func (f failure) String() string {
	return fmt.Sprintf("proxy %d, %s: after %v %d, Retry-After %q, %s %v",
		f.proxy+1, f.method, f.ended.Sub(f.begun).Round(time.Millisecond), f.response.status, f.response.header.Get("Retry-After"), f.response.body, f.err)
}

// isRetryable reports whether the response says when the request may be repeated.
func (f failure) isRetryable() bool {
	seconds, err := strconv.Atoi(f.response.header.Get("Retry-After"))
	return f.err == nil && err == nil && seconds > 0 && slices.Contains([]int{502, 503, 504}, f.response.status)
}

// keyClient writes and reads one key in turn through one proxy. It repeats no request.
type keyClient struct {
	key      []byte
	proxy    int
	phase    int      // shifts its turns, so that some write while others read
	may      [][]byte // possible values: the last acknowledged one, and those of failed writes since then
	served   int
	failures []failure
}

// watch calls written after its first write.
func (w *keyClient) watch(ctx context.Context, t *testing.T, proxy string, written func()) {
	ticker := time.NewTicker(killedInterval)
	defer ticker.Stop()
	for turn := 0; ctx.Err() == nil; turn++ {
		w.ask(t, turn, proxy)
		if turn == 0 {
			written()
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (w *keyClient) ask(t *testing.T, turn int, proxy string) {
	method, value := http.MethodGet, []byte(nil)
	if turn == 0 || (turn+w.phase)%2 == 0 {
		method, value = http.MethodPut, fmt.Appendf(nil, "%s=%d", w.key, turn)
		w.may = append(w.may, value)
	}
	begun := time.Now()
	got, err := sendOnce(method, kvURL(proxy, w.key), value)
	switch {
	case err != nil || got.status/100 != 2:
		w.failures = append(w.failures, failure{begun, time.Now(), w.proxy, method, got, err})
		return
	case value != nil:
		w.may = [][]byte{value}
	case !slices.ContainsFunc(w.may, func(held []byte) bool { return bytes.Equal(held, got.body) }):
		t.Errorf("%s is %s, not one of %s", w.key, got.body, w.may)
	}
	w.served++
}

// startKeyClients starts a client for each key, and returns when each has written its key. end stops them and waits for their last
// responses.
func startKeyClients(t *testing.T, c *cluster.Cluster, keys [][]byte) (all []*keyClient, end func()) {
	ctx, stop := context.WithCancel(t.Context())
	var watching, writing sync.WaitGroup
	writing.Add(len(keys))
	for i, key := range keys {
		w := &keyClient{key: key, proxy: i % len(c.ProxyAddrs), phase: i / len(c.ProxyAddrs) % 2}
		all = append(all, w)
		watching.Go(func() {
			pause(killedInterval * time.Duration(i) / time.Duration(len(keys)))
			w.watch(ctx, t, c.ProxyAddrs[w.proxy], writing.Done)
		})
	}
	writing.Wait()
	end = func() { stop(); watching.Wait() }
	t.Cleanup(end) // if the test fails early
	return all, end
}

// TestNodeKilledUnderLoad: kill -9 of a node with requests in flight to it, over stead-mux and HTTP/1.1. Only those
// requests fail, with a Retry-After, except reads, which a proxy may repeat. Later requests for its keys wait until
// another node is promoted.
func TestNodeKilledUnderLoad(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	c.AddProxy("--mux", "off")
	c.Settle()
	victims := keysOf(t, c, "n1", killedKeys)
	others := append(keysOf(t, c, "n2", killedKeys), keysOf(t, c, "n3", killedKeys)...)
	all, end := startKeyClients(t, c, append(slices.Clone(victims), others...))
	pause(time.Second)
	c.Nodes[0].Pause() // requests that it gets from now on are in flight when it is killed
	paused := time.Now()
	for range 3 {
		pause(killedInterval)
		for _, admin := range c.AdminAddrs { // on a busy machine, a proxy may not have run during that time
			must(t, http.MethodGet, "http://"+admin+"/readyz", nil)
		}
	}
	c.Nodes[0].Kill()
	killed := time.Now()
	c.Await("others to be promoted", func(ctx context.Context) bool {
		feed, err := c.Client.Slots(ctx)
		return err == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return slot.Primary == "n1" })
	})
	c.AwaitConverged()
	promoted := time.Now()
	pause(time.Second)
	end()

	served, inFlight := 0, [2]int{}
	statuses := map[string]int{}
	for i, w := range all {
		served += w.served
		for _, f := range w.failures {
			statuses[fmt.Sprintf("%s %d", f.method, f.response.status)]++
			switch {
			case i >= len(victims):
				t.Errorf("%s is on another node than the one killed: %v", w.key, f)
			case f.ended.Before(paused) || f.begun.After(killed):
				t.Errorf("%s was not in flight: it ended %v before the node was killed, or began %v after that: %v",
					w.key, killed.Sub(f.ended), f.begun.Sub(killed), f)
			case !f.isRetryable():
				t.Errorf("%s: %v", w.key, f)
			default:
				inFlight[f.proxy]++
			}
		}
	}
	t.Logf("%d served; failed: %d in flight by mux, %d by HTTP/1.1 (%v); no later request; the promotion took %v",
		served, inFlight[0], inFlight[1], statuses, promoted.Sub(killed).Round(time.Millisecond))
	if inFlight[0] == 0 || inFlight[1] == 0 || served < 100 {
		t.Error("too little load for a meaningful test")
	}
}
