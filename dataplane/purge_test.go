package dataplane

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/wait"
)

func TestPurge(t *testing.T) {
	t.Parallel()
	// f sends a purge of a key of n1 to three nodes. The third has the status, and no slots unless it is up.
	f := func(third ring.Status, handlers []http.HandlerFunc, wantStatus int, wantBody string, wantReached int) {
		t.Helper()
		c := startCaches(t, handlers...)
		c.nodes[2].Status = third
		view := c.ring(t, 1)
		proxy, _ := start(t, view, patient)
		response, body := ask(t, proxy, requestFor("PURGE", keyAt(view, "n1")))
		if reached := c.take(); response.StatusCode != wantStatus || !strings.Contains(body, wantBody) || len(reached) != wantReached {
			t.Errorf("the purge has reached %q, and got %d %s", reached, response.StatusCode, body)
		}
	}
	ok, missing := responding(200), responding(404)
	f(ring.StatusUp, []http.HandlerFunc{missing, ok, responding(412)}, 200, `{"nodes":{"n1":404,"n2":200,"n3":412},"down":[]}`, 3)
	f(ring.StatusDraining, []http.HandlerFunc{ok, ok, ok}, 200, `"n3":200},"down":[]`, 3)
	f(ring.StatusDown, []http.HandlerFunc{ok, ok, ok}, 200, `"n2":200},"down":["n3"]`, 2)
	f(ring.StatusDraining, []http.HandlerFunc{ok, ok, nil}, 200, `"n2":200},"down":["n3"]`, 2) // it was stopped, and has no check
	f(ring.StatusUp, []http.HandlerFunc{ok, responding(405), ok}, 502, "2 of 3 nodes have taken the purge; n2 responded with 405", 3)
	f(ring.StatusUp, []http.HandlerFunc{responding(500), ok, ok}, 502, "n1 responded with 500", 3)
}

// TestRefusedPurgeCostsOneRequest tries again on a busy machine, where the first cache may need longer than purgeHedge.
func TestRefusedPurgeCostsOneRequest(t *testing.T) {
	t.Parallel()
	c := startCaches(t, responding(403), responding(403), responding(403))
	proxy, _ := start(t, c.ring(t, 1), patient)
	wait.For(t, "a purge that reaches one cache", func() bool {
		if response, body := ask(t, proxy, requestFor("PURGE", "a")); response.StatusCode != 403 {
			t.Fatalf("the purge gets %d %s", response.StatusCode, body)
		}
		return len(c.take()) == 1
	})
}

// TestPurgeWaitsForTheRing: a purge that a dead node has missed succeeds only once that node has no slots.
func TestPurgeWaitsForTheRing(t *testing.T) {
	t.Parallel()
	c := startCaches(t, nil, named)
	view := c.ring(t, 1)
	hasty, _ := start(t, view, func(config *Config) { config.Deadline = expiring })
	response, body := ask(t, hasty, requestFor("BAN", "a"))
	if response.StatusCode != 502 || !strings.Contains(body, "n1 sent no response") {
		t.Errorf("without a new ring, the purge gets %d %s", response.StatusCode, body)
	}

	proxy, control := start(t, view, patient)
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, requestFor("BAN", "a"))
	control.awaitBeat(t, func(beat api.ProxyBeat) bool { return len(beat.Troubles) > 0 })
	c.nodes[0].Status = ring.StatusDown
	control.publish(c.ring(t, 2))
	if response, body := readResponse(t, bufio.NewReader(conn)); response.StatusCode != 200 || !strings.Contains(body, `"down":["n1"]`) {
		t.Errorf("the purge gets %d %s", response.StatusCode, body)
	}
}

// TestPurgeWithoutALeader: a proxy that is cut off cannot know that a node is still down.
func TestPurgeWithoutALeader(t *testing.T) {
	t.Parallel()
	f := func(second ring.Status, deadline time.Duration, wantStatus int, wantBody string) {
		t.Helper()
		c := startCaches(t, named, named)
		c.nodes[1].Status = second
		control := newFakeControl(c.ring(t, 1))
		control.beatError = errors.New("no leader")
		proxy := startWith(t, control, func(config *Config) { config.Deadline = deadline })
		if response, body := ask(t, proxy, requestFor("PURGE", "a")); response.StatusCode != wantStatus || !strings.Contains(body, wantBody) {
			t.Errorf("the purge gets %d %s", response.StatusCode, body)
		}
	}
	f(ring.StatusUp, never, 200, `"n2":200`)
	f(ring.StatusDown, expiring, 502, "n2 was down, and no leader confirms that it still is")
}

func TestEveryCacheGetsTheWholePurge(t *testing.T) {
	t.Parallel()
	got := make(chan string, 2)
	noting := func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- string(body) + " " + r.Header.Get(api.HeaderCacheEpoch)
	}
	c := startCaches(t, noting, noting)
	proxy, _ := start(t, c.ring(t, 7), patient)
	served(t, proxy, "BAN /no/key HTTP/1.1\r\nHost: h\r\nStead-Cache-Epoch: 1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\ntag\r\n0\r\n\r\n",
		`{"nodes":{"n1":200,"n2":200},"down":[]}`+"\n")
	if both := []string{<-got, <-got}; !slices.Equal(both, []string{"tag 7", "tag 7"}) {
		t.Errorf("the caches have got %q", both)
	}
}

// TestPurgeGoesToAllAtOnce: no cache but the first responds before all have the purge. The key's own cache hangs, until the ring says so.
func TestPurgeGoesToAllAtOnce(t *testing.T) {
	t.Parallel()
	const others = 20
	var count atomic.Int32
	var all sync.WaitGroup
	all.Add(others)
	together := func(http.ResponseWriter, *http.Request) {
		if all.Done(); count.Add(1) > 1 {
			all.Wait()
		}
	}
	isCancelled := make(chan struct{})
	hanging := func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		close(isCancelled)
	}
	c := startCaches(t, append([]http.HandlerFunc{hanging}, slices.Repeat([]http.HandlerFunc{together}, others)...)...)
	for i := range c.nodes {
		c.nodes[i].CacheEpoch = 1
	}
	view := c.ring(t, 1)
	proxy, control := start(t, view, patient)
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, requestFor("PURGEKEYS", keyAt(view, "n1")))
	wait.For(t, "all caches to have the purge", func() bool { return count.Load() == others })
	c.nodes[0].Status = ring.StatusDown
	control.publish(c.ring(t, 2))
	if response, body := readResponse(t, bufio.NewReader(conn)); response.StatusCode != 200 || !strings.Contains(body, `"down":["n1"]`) {
		t.Errorf("the purge gets %d %s", response.StatusCode, body)
	}
	<-isCancelled
}

// TestPurgeRenewsAnEpoch: a purge that passes a cache by succeeds only once the leader says that all proxies have a new epoch.
func TestPurgeRenewsAnEpoch(t *testing.T) {
	t.Parallel()
	f := func(first http.HandlerFunc, deadline time.Duration, awaitedFor int32, leaderError error, wantStatus int, wantBody string) {
		t.Helper()
		c := startCaches(t, first, named)
		c.nodes[0].CacheEpoch, c.nodes[1].CacheEpoch, c.nodes[1].Status = 5, 6, ring.StatusDown
		control := newFakeControl(c.ring(t, 9))
		var asked atomic.Int32
		control.passCaches = func(passed api.PassedCaches) (response api.PassedCachesResponse, _ error) {
			if len(passed.Nodes) == 0 {
				return response, leaderError
			}
			if wantStatus == 403 || !slices.Equal(passed.Nodes, []api.NodeID{"n2"}) {
				t.Errorf("the leader is to renew %v", passed.Nodes)
			}
			if asked.Add(1) <= awaitedFor {
				response.Awaited = []api.ProxyID{"p7"}
			}
			return response, leaderError
		}
		proxy := startWith(t, control, func(config *Config) { config.Deadline = deadline })
		response, body := ask(t, proxy, requestFor("PURGE", "a"))
		isLate := deadline != never && asked.Load() == 0 // the machine is busy
		if response.StatusCode != wantStatus || !strings.Contains(body, wantBody) && !isLate {
			t.Errorf("the purge gets %d %s", response.StatusCode, body)
		}
	}
	f(named, never, 2, nil, 200, `{"nodes":{"n1":200},"down":["n2"]}`)
	f(named, expiring, 1000, nil, 502, "these proxies may still use outdated pages: p7")
	f(named, expiring, 0, errors.New("no leader"), 502, "no leader confirms the epochs")
	f(responding(403), never, 0, nil, 403, "")
}

// TestPurgeNeedsAgreedEpochs: all caches are up. A leader must once have confirmed that all proxies have their epochs.
func TestPurgeNeedsAgreedEpochs(t *testing.T) {
	t.Parallel()
	c := startCaches(t, named)
	c.nodes[0].CacheEpoch = 5
	control := newFakeControl(c.ring(t, 9))
	var hasLeader atomic.Bool
	control.passCaches = func(api.PassedCaches) (response api.PassedCachesResponse, err error) {
		if !hasLeader.Load() {
			err = errors.New("no leader")
		}
		return response, err
	}
	proxy := startWith(t, control, func(config *Config) { config.Deadline = expiring })
	succeeds := func() bool {
		response, _ := ask(t, proxy, requestFor("PURGE", "a"))
		return response.StatusCode == 200
	}
	publish := func(number uint64) {
		control.publish(c.ring(t, number))
		control.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Version.Number == number })
	}
	if succeeds() {
		t.Error("a proxy purges that has never reached a leader")
	}
	hasLeader.Store(true)
	wait.For(t, "the leader's word", proxy.first.caches.Tier(proxy.first.routes.Ring().View).IsAgreed)
	hasLeader.Store(false)
	publish(10)
	wait.For(t, "a purge without a leader", succeeds)
	c.nodes[0].CacheEpoch = 11
	if publish(11); succeeds() {
		t.Error("a proxy purges with an epoch that others may lack")
	}
}

// TestPurgeLearnsTheClock: a sidecar refuses a request whose deadline is not by its own clock.
func TestPurgeLearnsTheClock(t *testing.T) {
	t.Parallel()
	sidecar := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderExpires) == "" {
			w.Header().Set(api.HeaderClock, "1000000000")
			w.WriteHeader(http.StatusMisdirectedRequest)
		}
	}
	c := startCaches(t, sidecar, sidecar)
	proxy, _ := start(t, c.ring(t, 1), patient)
	served(t, proxy, requestFor("PURGE", "a"), `{"nodes":{"n1":200,"n2":200},"down":[]}`+"\n")
	if reached := c.take(); len(reached) != 4 {
		t.Errorf("the caches have got %q", reached)
	}
}
