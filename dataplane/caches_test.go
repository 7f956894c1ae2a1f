package dataplane

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// testCaches are servers that respond with their names, and note what they get.
type testCaches struct {
	nodes []ring.Node

	mu       sync.Mutex
	received []string // "n1 GET /kv/a"
}

// startCaches starts the nodes n1, n2 and so on. A node without a handler refuses connections.
func startCaches(t *testing.T, handlers ...http.HandlerFunc) *testCaches {
	c := &testCaches{}
	for i, handler := range handlers {
		name := fmt.Sprint("n", i+1)
		if handler == nil {
			c.nodes = append(c.nodes, up(name, cluster.FreeAddress(t)))
			continue
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			c.mu.Lock()
			c.received = append(c.received, fmt.Sprint(name, " ", r.Method, " ", r.URL.Path))
			c.mu.Unlock()
			handler(w, r)
		}))
		t.Cleanup(server.Close)
		c.nodes = append(c.nodes, up(name, server.Listener.Addr().String()))
	}
	return c
}

func named(w http.ResponseWriter, r *http.Request) {
	_, _ = io.WriteString(w, r.Header.Get(api.HeaderNode))
}

func crashing(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func responding(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

// ring returns a ring of caches in which the nodes that are up have equal shares, and all slots have the epoch of its number.
func (c *testCaches) ring(t *testing.T, number uint64) *ring.View {
	var serving []ring.NodeIndex
	for i, node := range c.nodes {
		if node.Status == ring.StatusUp {
			serving = append(serving, ring.NodeIndex(i))
		}
	}
	return viewOf(t, number, func(table *ring.Table) {
		table.Nodes = slices.Clone(c.nodes)
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = api.Epoch(number), serving[slot%len(serving)]
		}
	}, func(settings *api.Settings) { settings.Cache = true })
}

func (c *testCaches) take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.received
	c.received = nil
	return taken
}

func requestFor(method, key string) string {
	return method + " /kv/" + key + " HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"
}

// TestNextCache checks that no request waits for a new ring, and that it goes to the node that the members would choose.
func TestNextCache(t *testing.T) {
	t.Parallel()
	c := startCaches(t, nil, nil, named, named)
	view := c.ring(t, 1)
	proxy, control := start(t, view, patient)
	standIns := []ring.Contender{ring.NewContender(2, "n3", 1), ring.NewContender(3, "n4", 1)}
	for i := range 40 {
		key := fmt.Sprint("k", i)
		slot, _, want, _ := view.Locate([]byte(key))
		if want.ID == "n1" || want.ID == "n2" {
			want = c.nodes[ring.FirstInOrder(slot, standIns)]
		}
		served(t, proxy, requestFor([]string{"GET", "POST"}[i%2], key), string(want.ID))
	}
	control.awaitBeat(t, func(beat api.ProxyBeat) bool {
		served(t, proxy, requestFor("POST", keyAt(view, "n3")), "n3")
		ask(t, proxy, requestFor("POST", keyAt(view, "n1")))
		return slices.ContainsFunc(beat.Troubles, func(trouble api.NodeErrors) bool { return trouble.Node == "n1" && trouble.Refused })
	})
}

func TestBadRequestReachesAtMostTwoCaches(t *testing.T) {
	t.Parallel()
	poisoned := func(w http.ResponseWriter, r *http.Request) {
		if r.Header["X-Poison"] != nil {
			crashing(w, r)
		}
	}
	c := startCaches(t, poisoned, poisoned, poisoned, poisoned)
	view := c.ring(t, 1)
	proxy, _ := start(t, view, patient)
	f := func(method string, want int) {
		t.Helper()
		for _, node := range c.nodes { // the transport would repeat a request on a connection that it has used before
			served(t, proxy, requestFor("POST", keyAt(view, string(node.ID))), "")
		}
		c.take()
		refused(t, proxy, method+" /kv/a HTTP/1.1\r\nHost: h\r\nX-Poison: 1\r\n\r\n", 502, "owner_failed")
		if got := c.take(); len(got) != want || len(slices.Compact(got)) != want {
			t.Errorf("the caches have got %q", got)
		}
	}
	f("GET", 2)
	f("POST", 1)
}

func TestCacheBehindASidecar(t *testing.T) {
	t.Parallel()
	f := func(method string, status int, code api.Code, want int) {
		t.Helper()
		c := startCaches(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(api.HeaderRefusal, api.Refusal{Code: code}.Encode())
			w.WriteHeader(status)
		}, named)
		view := c.ring(t, 1)
		proxy, _ := start(t, view, patient)
		if response, _ := ask(t, proxy, requestFor(method, keyAt(view, "n1"))); response.StatusCode != want {
			t.Errorf("%s after %s gets %d, want %d", method, code, response.StatusCode, want)
		}
	}
	f("POST", 503, api.CodeServiceUnhealthy, 200)
	f("GET", 502, api.CodeOwnerFailed, 200)
	f("POST", 502, api.CodeOwnerFailed, 502)
	f("GET", 503, api.CodeKeySuspended, 503)
}

// TestHotKeys checks which requests are spread. A node that serves only its own slots must not make them fail.
func TestHotKeys(t *testing.T) {
	t.Parallel()
	f := func(isCache bool, request string, other http.HandlerFunc, want ...string) {
		t.Helper()
		c := startCaches(t, named, other, other)
		view := c.ring(t, 1)
		view.Settings.Cache = isCache
		proxy, _ := start(t, view, patient)
		var got []string
		for sent := 0; sent < 400 || len(got) < len(want) && sent < 10_000; sent++ {
			if _, body := ask(t, proxy, fmt.Sprintf(request, keyAt(view, "n1"))); !slices.Contains(got, body) {
				got = append(got, body)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%q is served by %q", request, got)
		}
	}
	get := requestFor("GET", "%s")
	f(true, get, named, "n1", "n2", "n3")
	f(false, get, named, "n1")
	f(true, requestFor("POST", "%s"), named, "n1")
	f(true, strings.Replace(get, "Host", "Accept: text/event-stream\r\nHost", 1), named, "n1")
	f(true, get, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.HeaderEpoch, "1")
		w.WriteHeader(http.StatusMisdirectedRequest)
	}, "n1")
}

// TestStoreWithoutAnOrigin: only the key's own cache has it, however hot it is.
func TestStoreWithoutAnOrigin(t *testing.T) {
	t.Parallel()
	c := startCaches(t, named, responding(404))
	view := c.ring(t, 1)
	proxy, _ := start(t, view, patient)
	wait.For(t, "a request to the other cache", func() bool {
		for range 100 {
			served(t, proxy, requestFor("GET", keyAt(view, "n1")), "n1")
		}
		return slices.ContainsFunc(c.take(), func(request string) bool { return strings.HasPrefix(request, "n2") })
	})
	if response, _ := ask(t, proxy, requestFor("GET", keyAt(view, "n2"))); response.StatusCode != 404 {
		t.Errorf("a missing key gets %d", response.StatusCode)
	}
}

func TestHangingCacheWithoutALeader(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	c := startCaches(t, nil, named)
	hanging := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-release
		named(w, r)
	}))
	hanging.Config.DisableGeneralOptionsHandler = true
	hanging.Start()
	defer hanging.Close()
	free := sync.OnceFunc(func() { close(release) })
	defer free()
	c.nodes[0].Address = hanging.Listener.Addr().String()
	view := c.ring(t, 1)
	control := newFakeControl(view)
	control.beatError = errors.New("no leader")
	proxy := startWith(t, control, patient)
	request, own := requestFor("PUT", keyAt(view, "n1")), proxy.first.caches.Tier(view).Primary(view.Slot([]byte(keyAt(view, "n1"))))
	_, _ = io.WriteString(dial(t, proxy), request)
	wait.For(t, "the cache to count as hanging", own.Hangs)
	served(t, proxy, request, "n2")
	free()
	wait.For(t, "the key's own cache", func() bool {
		_, body := ask(t, proxy, request)
		return body == "n1"
	})
}

func TestSwampedCacheIsSkipped(t *testing.T) {
	t.Parallel()
	const stuck = 20
	release := make(chan struct{})
	c := startCaches(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			<-release
		}
		named(w, r)
	}, named)
	view := c.ring(t, 1)
	proxy, _ := start(t, view, patient)
	free := sync.OnceFunc(func() { close(release) })
	defer free()
	key := keyAt(view, "n1")
	for range stuck {
		_, _ = io.WriteString(dial(t, proxy), requestFor("POST", key))
	}
	isServedBy := func(node string) func() bool {
		return func() bool {
			_, body := ask(t, proxy, requestFor("PATCH", key))
			return body == node
		}
	}
	wait.For(t, "the other node", isServedBy("n2"))
	served(t, proxy, requestFor("PUT", key), "n1")
	free()
	wait.For(t, "the primary", isServedBy("n1"))
}

func TestPreflight(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	const preflight = "OPTIONS /orders HTTP/1.1\r\nHost: h\r\nOrigin: https://a.example\r\nAccess-Control-Request-Method: PUT\r\n\r\n"
	view := ringOf(t, 1, 1, up("n1", node.address()))
	proxy, _ := start(t, view)
	served(t, proxy, preflight, "ok")
	refused(t, proxy, strings.Replace(preflight, "OPTIONS", "GET", 1), 400, "no_key")
	refused(t, proxy, strings.Replace(preflight, "Origin", "Other", 1), 400, "no_key")
	refused(t, proxy, strings.Replace(preflight, "/orders", "/.stead/slots", 1), 400, "no_key")

	byPath := ringOf(t, 1, 1, up("n1", node.address()))
	byPath.Settings.Keys = []string{"path:/kv/{key}"}
	proxy, _ = start(t, byPath)
	refused(t, proxy, preflight, 400, "no_key") // no request for that path would reach the node
}

// TestDrainedNode checks what ends when a node is drained, and what the beats count until then.
func TestDrainedNode(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	streaming := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", api.TypeEvents)
		_, _ = io.WriteString(w, "data: 1\n\n")
		_ = http.NewResponseController(w).Flush()
		select {
		case <-finish:
			_, _ = io.WriteString(w, "data: 2\n\n")
		case <-r.Context().Done():
		}
	}
	c := startCaches(t, streaming, streaming)
	without := func(view *ring.View) *ring.View {
		view.Settings.Cache = false
		return view
	}
	view := without(c.ring(t, 1))
	proxy, control := start(t, view, patient)
	open := func(method, node string) io.Reader {
		conn := dial(t, proxy)
		_, _ = io.WriteString(conn, requestFor(method, keyAt(view, node)))
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err == nil {
			_, err = io.ReadFull(response.Body, make([]byte, len("data: 1\n\n")))
		}
		if err != nil {
			t.Fatal(err)
		}
		return response.Body
	}
	expectRest := func(stream io.Reader, want string) {
		t.Helper()
		if rest, err := io.ReadAll(stream); err != nil || string(rest) != want {
			t.Errorf("the rest of the stream is %q, %v; want %q", rest, err, want)
		}
	}
	inFlight := func(want int64) func(api.ProxyBeat) bool {
		return func(beat api.ProxyBeat) bool {
			requests, isCounted := beat.InFlight["n1"]
			return isCounted && requests == want
		}
	}
	moving, posted, staying := open("GET", "n1"), open("POST", "n1"), open("GET", "n2")

	c.nodes[0].Status = ring.StatusDraining
	control.publish(without(c.ring(t, 2)))
	expectRest(moving, "")
	control.awaitBeat(t, inFlight(1))
	close(finish)
	expectRest(posted, "data: 2\n\n")
	expectRest(staying, "data: 2\n\n")
	control.awaitBeat(t, inFlight(0))
}

// TestSlowBodyGoesByTheNewRing: the beats cannot count a request that has not been sent, so it must not reach a drained node later.
func TestSlowBodyGoesByTheNewRing(t *testing.T) {
	t.Parallel()
	c := startCaches(t, named, named)
	view := c.ring(t, 1)
	proxy, control := start(t, view, patient)
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, "PUT /kv/"+keyAt(view, "n1")+" HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\na")
	wait.For(t, "the request", func() bool { return valueOf(proxy, "requests_in_flight") == 1 })
	c.nodes[0].Status = ring.StatusDraining
	control.publish(c.ring(t, 2))
	control.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Version.Number == 2 })
	_, _ = io.WriteString(conn, "b")
	if _, body := readResponse(t, bufio.NewReader(conn)); body != "n2" {
		t.Errorf("%s has got the request", body)
	}
}

// TestDeadIdleConnections: the caches are healthy, but a firewall has forgotten the connections to all of them.
func TestDeadIdleConnections(t *testing.T) {
	t.Parallel()
	var seen sync.Map
	onlyOnce := func(w http.ResponseWriter, r *http.Request) {
		if _, isReused := seen.LoadOrStore(r.RemoteAddr, true); isReused {
			crashing(w, r)
		}
		named(w, r)
	}
	c := startCaches(t, onlyOnce, onlyOnce, onlyOnce)
	view := c.ring(t, 1)
	proxy, _ := start(t, view, patient)
	for _, node := range c.nodes {
		served(t, proxy, requestFor("POST", keyAt(view, string(node.ID))), string(node.ID))
	}
	if response, body := ask(t, proxy, requestFor("GET", "a")); response.StatusCode != 200 {
		t.Errorf("got %d %s", response.StatusCode, body)
	}
}
