//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
)

// steadyLoad is a load with one client for each key. A client writes and reads its key in turn, at regular intervals, and
// checks what it reads.
type steadyLoad struct {
	proxies []string
	send    sender
	stop    context.CancelFunc
	all     sync.WaitGroup

	mu       sync.Mutex
	requests int
	last     map[string][]byte // by key, the value acknowledged last
	failed   []string
}

// sender sends one request.
type sender func(method, target string, value []byte) (resp, error)

// closedIdleMin is a little less than the 250 ms for which a proxy that stops keeps an idle connection.
const closedIdleMin = 200 * time.Millisecond

// sendWithRetry sends a request again if its connection was closed, because proxies restart. The end of an idle connection can
// cross a request, and net/http then repeats only a GET. A connection that was in use a moment ago must not fail.
func sendWithRetry(method, target string, value []byte) (resp, error) {
	var idle time.Duration
	trace := &httptrace.ClientTrace{GotConn: func(conn httptrace.GotConnInfo) { idle = conn.IdleTime }}
	got, err := try(httptrace.WithClientTrace(context.Background(), trace), method, target, value)
	if got.status == 0 && idle >= closedIdleMin && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		return try(context.Background(), method, target, value)
	}
	return got, err
}

// startSteadyLoad has a client send a request for each key at regular intervals until end is called. The clients are
// spread over the interval, and half of them read while the others write.
func startSteadyLoad(t *testing.T, c *cluster.Cluster, send sender, keys [][]byte, interval time.Duration) *steadyLoad {
	ctx, stop := context.WithCancel(t.Context())
	s := &steadyLoad{proxies: c.ProxyAddrs, send: send, stop: stop, last: map[string][]byte{}}
	for i, key := range keys {
		s.all.Go(func() {
			pause(interval*time.Duration(i)/time.Duration(len(keys)) + interval*time.Duration(i%2))
			s.client(ctx, i, key, interval)
		})
	}
	return s
}

func (s *steadyLoad) client(ctx context.Context, client int, key []byte, interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		s.request(client+i, key, i)
		select {
		case <-ticker.C: // a slow response used up a tick: skip it, so that delayed clients do not all send at once
		default:
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (s *steadyLoad) request(proxy int, key []byte, i int) {
	method, value := http.MethodGet, []byte(nil)
	if i%2 == 0 {
		method, value = http.MethodPut, fmt.Appendf(nil, "%s=%d", key, i)
	}
	got, err := s.ask(method, proxy, key, value)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	switch {
	case err != nil || got.status/100 != 2:
		s.failed = append(s.failed, fmt.Sprintf("%s %s: %d %s %v", method, key, got.status, got.body, err))
	case value != nil:
		s.last[string(key)] = value
	case !bytes.Equal(got.body, s.last[string(key)]):
		s.failed = append(s.failed, fmt.Sprintf("%s is %s, the last acknowledged value is %s", key, got.body, s.last[string(key)]))
	}
}

// ask sends a request to one proxy, and to the other one if the first refuses the connection, as clients do when
// proxies restart.
func (s *steadyLoad) ask(method string, proxy int, key, value []byte) (resp, error) {
	var got resp
	var err error
	for next := range s.proxies {
		got, err = s.send(method, kvURL(s.proxies[(proxy+next)%len(s.proxies)], key), value)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			break
		}
	}
	return got, err
}

func (s *steadyLoad) responses() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// end stops the clients and waits for their last responses.
func (s *steadyLoad) end() {
	s.stop()
	s.all.Wait()
}

// checkNoFailures fails the test if any request failed, if there were fewer than requestsMin, or if a key does not hold the
// value acknowledged last.
func (s *steadyLoad) checkNoFailures(t *testing.T, requestsMin int) {
	t.Helper()
	t.Logf("%d requests, %d failed", s.requests, len(s.failed))
	for _, failure := range s.failed[:min(len(s.failed), 10)] {
		t.Error(failure)
	}
	if s.requests < requestsMin {
		t.Errorf("%d requests are too few for a meaningful test", s.requests)
	}
	for key, value := range s.last {
		for i := range s.proxies {
			if got, err := s.ask(http.MethodGet, i, []byte(key), nil); err != nil || !bytes.Equal(got.body, value) {
				t.Errorf("%s is %d %s, the last acknowledged value is %s (%v)", key, got.status, got.body, value, err)
			}
		}
	}
}

// startManaged starts a cluster with managed state, three members and two proxies.
func startManaged(t *testing.T, replicas, nodes, slots int) *cluster.Cluster {
	t.Helper()
	return cluster.Start(t, managedOptions(replicas, nodes, slots))
}

// startWithRealTimers is startManaged for a test of elections, or of a node's ttl.
func startWithRealTimers(t *testing.T, replicas, nodes, slots int) *cluster.Cluster {
	t.Helper()
	options := managedOptions(replicas, nodes, slots)
	options.RealTimers = true
	return cluster.Start(t, options)
}

func managedOptions(replicas, nodes, slots int) cluster.Options {
	return cluster.Options{Members: 3, Proxies: 2, Nodes: nodes, State: api.StateManaged, Replicas: replicas,
		ControlArgs: []string{"--slots", fmt.Sprint(slots), "--plan-delay", "100ms"}}
}

// latest makes a read see all earlier changes. Otherwise any member answers for the ring and the slots, also one that lags.
func latest(ctx context.Context) context.Context { return client.WithConsistency(ctx, "linearizable") }

// keysOf finds keys of different slots that have a node as their primary; "" stands for any node.
func keysOf(t *testing.T, c *cluster.Cluster, id api.NodeID, count int) (keys [][]byte) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	view, err := c.Client.Ring(latest(ctx))
	if err != nil {
		t.Fatal(err)
	}
	seen := map[api.Slot]bool{}
	for i := 0; i < 1_000_000 && len(keys) < count; i++ {
		slot, _, node, found := view.Locate(keyNumber(i))
		if found && !seen[slot] && (id == "" || node.ID == id) {
			seen[slot], keys = true, append(keys, keyNumber(i))
		}
	}
	if len(keys) < count {
		t.Fatalf("%d slots of %q have keys, want %d", len(keys), id, count)
	}
	return keys
}
