package dataplane

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/routing"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// get requests a path of the admin port.
func get(t *testing.T, proxy *Proxy, path string) (status int, body string) {
	t.Helper()
	client := http.Client{Timeout: wait.Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + proxy.AdminAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	all, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(all)
}

func TestAdmin(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	view := ringOf(t, 4, 7, up("n1", node.address()))
	proxy, fake := start(t, nil, func(c *Config) { c.FirstWait = 10 * time.Millisecond })
	f := func(path string, wantStatus int, wants ...string) {
		t.Helper()
		status, body := get(t, proxy, path)
		if status != wantStatus {
			t.Errorf("%s: %d %s", path, status, body)
		}
		for _, want := range wants {
			if !strings.Contains(body, want) {
				t.Errorf("%s lacks %s: %s", path, want, body)
			}
		}
	}
	f("/livez", 200, "ok")
	f("/readyz", 503, "no_ring")
	f("/v1/ring", 503, "no_ring")
	f("/v1/route?key=a", 503, "no_ring")
	fake.publish(view)
	wait.For(t, "a ring and its hosts", func() bool { return proxy.Ready() == nil })
	f("/readyz", 200, "ok")
	f("/v1/ring", 200, `"number":4`, `"id":"n1"`)
	f("/v1/route?key=%00", 200, `"key_hex":"00"`)
	f("/v1/route?key_hex=zz", 400, "invalid")
	f("/v1/route", 400, "invalid")
	f("/v1/route?key=", 400, "bad_key")
	f("/v1/nothing", 404, "not_found")

	_, body := get(t, proxy, "/v1/route?key=acme")
	var location api.Location
	if err := json.Unmarshal([]byte(body), &location); err != nil {
		t.Fatal(err)
	}
	slot, epoch, _, _ := view.Locate([]byte("acme"))
	if location.Key != "acme" || location.KeyHex != "61636d65" || location.Slot != slot || location.Epoch != epoch ||
		len(location.Replicas) != 1 || location.Replicas[0].ID != "n1" || location.Version.Number != 4 {
		t.Errorf("%+v", location)
	}

	served(t, proxy, getA, "ok")
	served(t, proxy, getA, "ok")
	refused(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\n\r\n", 400, "no_key")
	wait.For(t, "the end of all requests", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	f("/metrics", 200,
		`stead_proxy_requests_total{code="2xx",problem=""} 2`,
		`stead_proxy_requests_total{code="4xx",problem="no_key"} 1`,
		"stead_proxy_request_duration_seconds_count 3",
		"stead_proxy_upstream_connects_total 1", "stead_proxy_upstream_reuses_total 1",
		"stead_proxy_upstream_retries_total 0", "stead_proxy_upstream_moved_total 0",
		"stead_proxy_requests_in_flight 0", "stead_proxy_ring_version 4", "stead_proxy_ring_age_seconds ")
}

func TestBeats(t *testing.T) {
	t.Parallel()
	view := ringOf(t, 1, 1, up("n1", "127.0.0.1:1"))
	proxy, fake := start(t, view, func(c *Config) { c.KeyRules = testRules })
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.Address == proxy.Addr() && beat.Admin == proxy.AdminAddr() && beat.Version.Number == 1 && beat.Nack == "" && !beat.Leaving
	})
	// The proxy reports a ring with other key rules as refused, and fails: if it continued with the old ones, proxies
	// would send a key to different nodes.
	fake.publish(viewOf(t, 2, func(*ring.Table) {}, func(settings *api.Settings) { settings.Keys = []string{"query:other"} }))
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.Version.Number == 1 && strings.Contains(beat.Nack, "query:other")
	})
	<-proxy.Done()
	if !errors.Is(proxy.Err(), routing.ErrOtherRules) {
		t.Errorf("the proxy failed with %v", proxy.Err())
	}
}

func TestOpenFails(t *testing.T) {
	t.Parallel()
	view := ringOf(t, 1, 1)
	f := func(view *ring.View, edit func(*Config), want error) {
		t.Helper()
		config := NewConfig()
		config.Listen, config.AdminListen, config.Logger = "127.0.0.1:0", "127.0.0.1:0", discard
		edit(&config)
		proxy, err := open(config, newFakeControl(view))
		if err == nil {
			_ = proxy.Close(t.Context())
		}
		if err == nil || want != nil && !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f(view, func(c *Config) { c.KeyRules = []string{"query:other"} }, routing.ErrOtherRules)
	f(view, func(c *Config) { c.Listen = "0.0.0.0:0" }, nil)
	f(view, func(c *Config) { c.AdminListen = "0.0.0.0:0" }, nil)
	f(viewOf(t, 1, func(*ring.Table) {}, func(settings *api.Settings) { settings.Keys = []string{"claim:a"} }), func(*Config) {}, routing.ErrUnknownRules)

	for name, edit := range map[string]func(*Config){
		"id": func(c *Config) { c.ID = "a b" }, "listen": func(c *Config) { c.Listen = "8080" },
		"advertise": func(c *Config) { c.Advertise = "host" }, "unspecified": func(c *Config) { c.Listen = ":8080" },
		"admin": func(c *Config) { c.AdminListen = "x" }, "control": func(c *Config) { c.Control = nil },
		"rules": func(c *Config) { c.KeyRules = []string{"nothing"} }, "head": func(c *Config) { c.HeadMax = 100 }, "long head": func(c *Config) { c.HeadMax = 1 << 30 },
		"body": func(c *Config) { c.BodyMax = -1 }, "deadline": func(c *Config) { c.Deadline = 0 },
		"connections": func(c *Config) { c.Connections = 0 }, "mux": func(c *Config) { c.Mux = "on" },
		"mux connections": func(c *Config) { c.MuxConnections = 0 },
	} {
		config := NewConfig()
		if err := config.Validate(); err != nil {
			t.Fatalf("the defaults: %v", err)
		}
		edit(&config)
		if config.Validate() == nil {
			t.Errorf("%s: the configuration is valid", name)
		}
	}
}

// TestDrain checks that a proxy that stops reports this, completes requests in flight, and closes connections after
// their next response.
func TestDrain(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		close(arrived)
		select {
		case <-release:
		case <-t.Context().Done():
		}
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, onOwnAddress)
	busy := dial(t, proxy)
	_, _ = io.WriteString(busy, getA)
	<-arrived
	closed := make(chan error, 1)
	go func() { closed <- proxy.Close(t.Context()) }()
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Leaving })
	if status, _ := get(t, proxy, "/readyz"); status != 503 {
		t.Errorf("readyz is %d", status)
	}
	awaitRefusal(t, proxy)
	select {
	case err := <-closed:
		t.Fatalf("Close returned %v during a request", err)
	case <-time.After(2 * 250 * time.Millisecond):
	}
	close(release)
	if response, body := readResponse(t, bufio.NewReader(busy)); response.StatusCode != 200 || body != "ok" || !response.Close {
		t.Errorf("the request in flight got %s %q, close %v", response.Status, body, response.Close)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
	<-proxy.Done()
	if proxy.Err() != nil {
		t.Error(proxy.Err())
	}
}

// onOwnAddress is for tests that connect to a proxy's port after it was closed. On 127.0.0.1, a test of another package could have
// taken the port by then. Tests that use the address do not run in parallel.
func onOwnAddress(c *Config) { c.Listen = "127.0.68.1:0" }

// awaitRefusal waits until a proxy refuses connections. The proxy must listen onOwnAddress.
func awaitRefusal(t *testing.T, proxy *Proxy) {
	t.Helper()
	wait.For(t, "the listener to close", func() bool {
		conn, err := net.DialTimeout("tcp", proxy.Addr(), 20*time.Millisecond) // just before that, connecting would block
		if err == nil {
			_ = conn.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	})
}

// TestDrainIdleClient checks that an idle client of a proxy that stops can send one more request, whose response closes the connection.
func TestDrainIdleClient(t *testing.T) {
	const idleGrace = 250 * time.Millisecond
	unlessLate(t, idleGrace, func() error {
		proxy, _ := start(t, ringOf(t, 1, 1), onOwnAddress)
		idle := dial(t, proxy)
		var closing sync.WaitGroup
		defer closing.Wait()
		defer idle.Close()
		closing.Go(func() { _ = proxy.Close(t.Context()) })
		awaitRefusal(t, proxy)
		for reader := bufio.NewReader(idle); ; { // the listener closes a moment before the drain begins
			_, _ = io.WriteString(idle, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
			response, err := http.ReadResponse(reader, nil)
			if err != nil {
				return fmt.Errorf("no response closes the connection: %w", err)
			}
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.Close {
				return err
			}
		}
	})
}

// TestDrainGivesWholeGrace checks that a proxy that stops keeps a connection for 250 ms, even if it was in use a moment before.
func TestDrainGivesWholeGrace(t *testing.T) {
	t.Parallel()
	const idleGrace = 250 * time.Millisecond
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, getA)
	if _, err := io.ReadFull(conn, make([]byte, len(okResponse))); err != nil {
		t.Fatal(err)
	}
	time.Sleep(idleGrace / 2) // the connection gives its worker back early in the drain
	began := time.Now()
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(func() { _ = proxy.Close(t.Context()) })
	if _, err := io.ReadAll(conn); err != nil {
		t.Fatal(err)
	}
	if kept := time.Since(began); kept < idleGrace {
		t.Errorf("the connection was closed after %v", kept)
	}
}

// TestDrainAfterLongResponse checks that a client whose response began before the drain, and that keeps its connection
// open, does not delay the drain after that response.
func TestDrainAfterLongResponse(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		_, _ = io.WriteString(conn, okResponse[:len(okResponse)-1])
		select {
		case <-release:
		case <-t.Context().Done():
		}
		_, err := io.WriteString(conn, "k")
		return err == nil
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	busy, idle := dial(t, proxy), dial(t, proxy)
	_, _ = io.WriteString(busy, getA)
	if _, err := io.ReadFull(busy, make([]byte, len(okResponse)-1)); err != nil {
		t.Fatal(err)
	}
	closed := make(chan error, 1)
	go func() { closed <- proxy.Close(t.Context()) }()
	if got, closed := listen(t, idle); got != "" || !closed { // the time for idle clients is over
		t.Fatalf("the idle client got %q, closed %v", got, closed)
	}
	close(release)
	if got, err := io.ReadAll(busy); string(got) != "k" || err != nil {
		t.Fatalf("the rest of the response is %q, its end %v", got, err)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// TestDrainAcceptsWaiting checks that, while a proxy stops, each new connection is either refused or served: none is
// established by the kernel and then reset.
func TestDrainAcceptsWaiting(t *testing.T) {
	var clients sync.WaitGroup
	for range 20 {
		var served atomic.Int64
		proxy, _ := start(t, ringOf(t, 1, 1), onOwnAddress)
		for range 8 {
			clients.Go(func() {
				for {
					conn, err := net.Dial("tcp", proxy.Addr())
					if errors.Is(err, syscall.ECONNREFUSED) {
						return
					} else if err != nil {
						t.Errorf("cannot connect: %v", err)
						return
					}
					_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
					if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
						t.Errorf("a request got no response: %v", err)
					}
					served.Add(1)
					_ = conn.Close()
				}
			})
		}
		wait.For(t, "requests to be served", func() bool { return served.Load() > 50 })
		if err := proxy.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
	clients.Wait()
}

// TestDrainDelay checks that a proxy that stops accepts new clients for DrainDelay, unless the context ends before.
func TestDrainDelay(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	const delay = 300 * time.Millisecond
	proxy, _ := start(t, ringOf(t, 1, 1), func(c *Config) { c.DrainDelay = delay })
	begun := time.Now()
	if err := proxy.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if took := time.Since(begun); took < delay {
		t.Errorf("stopped after %v", took)
	}

	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.DrainDelay = time.Hour })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var closing sync.WaitGroup
	closing.Go(func() { _ = proxy.Close(ctx) }) // it may report that the context has ended
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Leaving })
	served(t, proxy, getA, "ok")
	cancel()
	closing.Wait()
}

// TestDrainDelayKeepsIdleClient checks that an idle connection stays open for another DrainDelay, but does not make the stop fail.
func TestDrainDelayKeepsIdleClient(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := func(delay, stopTimeout, wantOpen time.Duration) {
		t.Helper()
		proxy, _ := start(t, ringOf(t, 1, 1), patient, func(c *Config) { c.DrainDelay = delay })
		idle := dial(t, proxy)
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), stopTimeout)
		defer cancel()
		closed := make(chan error, 1)
		go func() { closed <- proxy.Close(ctx) }()
		if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || time.Since(began) < wantOpen {
			t.Errorf("delay %v: %v after %v", delay, err, time.Since(began))
		}
		if err := <-closed; err != nil {
			t.Errorf("delay %v: %v", delay, err)
		}
	}
	f(time.Second, never, 2*time.Second)
	f(5*time.Second, 10*time.Second, 7*time.Second)
}

// TestForcedDrain checks that requests that do not end in time are aborted.
func TestForcedDrain(t *testing.T) {
	t.Parallel()
	node := startNode(t, func(net.Conn, int, received) bool { return true }) // does not respond
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, getA)
	node.next(t)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	began := time.Now()
	if err := proxy.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	if took := time.Since(began); took > wait.Limit {
		t.Errorf("Close took %v", took)
	}
	if got, _ := listen(t, conn); strings.Contains(got, "200") {
		t.Errorf("the client got %q", got)
	}
}

// TestStartsFromDisk checks that a proxy that cannot reach the control plane uses the last ring on disk.
func TestStartsFromDisk(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	dir := t.TempDir()
	first, _ := start(t, ringOf(t, 5, 1, up("n1", node.address())), func(c *Config) { c.DataDir = dir })
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	second, fake := start(t, nil, func(c *Config) { c.DataDir, c.FirstWait = dir, 10*time.Millisecond })
	served(t, second, getA, "ok")
	fake.publish(ringOf(t, 6, 6, up("n1", node.address())))
	wait.For(t, "ring 6", func() bool { return second.first.routes.Ring().Version().Number == 6 })
}

// TestRulesChangeWithTheTable checks that key rules and slots change together.
func TestRulesChangeWithTheTable(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	served(t, proxy, getA, "ok")
	fake.publish(viewOf(t, 2, func(table *ring.Table) {
		*table = *ringOf(t, 2, 2, up("n1", node.address())).Table
	}, func(settings *api.Settings) { settings.Keys = []string{"query:user"} }))
	wait.For(t, "ring 2", func() bool { return proxy.first.routes.Ring().Version().Number == 2 })
	refused(t, proxy, getA, 400, "no_key")
	served(t, proxy, "GET /kv/a?user=b HTTP/1.1\r\nHost: h\r\n\r\n", "ok")
	node.next(t)
	if request := node.next(t); !strings.Contains(request.raw, "Stead-Key: b\r\n") {
		t.Errorf("the node received %q", request.raw)
	}
}

// TestConnectionsLimit checks that clients over the limit get a response.
func TestConnectionsLimit(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1), func(c *Config) { c.Connections = 1 })
	first := dial(t, proxy)
	_, _ = io.WriteString(first, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	readResponse(t, bufio.NewReader(first))
	if got, closed := listen(t, dial(t, proxy)); !strings.HasPrefix(got, "HTTP/1.1 503") || !closed {
		t.Errorf("got %q, closed %v", got, closed)
	}
	metric(t, proxy, "stead_proxy_connections 1")
	metric(t, proxy, "stead_proxy_connections_turned_away_total 1")
}
