package dataplane

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// closedPort returns an address that refuses connections, and a function that starts a node there.
func closedPort(t *testing.T) (address string, open func()) {
	t.Helper()
	address = cluster.FreeAddress(t)
	return address, func() {
		t.Helper()
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				_, _ = conn.Read(make([]byte, 4096))
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")
				_ = conn.Close()
			}
		}()
	}
}

// TestFailsFast checks that requests for a node that refuses connections first wait, and are refused at once when its
// breaker is open. They are served again when a probe succeeds, or at once when the node has another address.
func TestFailsFast(t *testing.T) {
	t.Parallel()
	address, open := closedPort(t)
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", address)))
	var asking sync.WaitGroup
	for i := range 4 {
		asking.Go(func() {
			time.Sleep(time.Duration(i) * forward.DialTimeout / 10) // the later ones are in flight when the breaker opens
			refused(t, proxy, getA, 503, "owner_down")
		})
	}
	asking.Wait()
	metric(t, proxy, "stead_proxy_upstream_given_up_nodes 1")
	began := time.Now()
	const requests = 50
	for range requests {
		refused(t, proxy, getA, 503, "owner_down")
	}
	if took := time.Since(began); took > requests*forward.DialTimeout/2 {
		t.Errorf("%d requests were refused in %v", requests, took)
	}
	dials := proxy.first.transports.H1.Stats.ConnectFailures.Load()
	most := 4*dialsOf(forward.DialTimeout) + uint64(time.Since(began)/nodehealth.ProbeInterval) + 1
	if dials > most || valueOf(proxy, "upstream_given_up_requests_total") == 0 {
		t.Errorf("%d dials, %d at most", dials, most)
	}

	open()
	wait.For(t, "a probe to reach the node", func() bool {
		_, body := ask(t, proxy, getA)
		return body == "ok"
	})
	for range 20 {
		served(t, proxy, getA, "ok")
	}
	metric(t, proxy, "stead_proxy_upstream_given_up_nodes 0")

	otherAddress := startNode(t, resp(okResponse))
	fake.publish(ringOf(t, 2, 2, up("n1", otherAddress.address())))
	wait.For(t, "ring 2", func() bool { return proxy.first.routes.Ring().Version().Number == 2 })
	served(t, proxy, getA, "ok")
}

// dialsOf returns how often one request tries to connect to a node.
func dialsOf(timeout time.Duration) (dials uint64) {
	for delay := forward.DialDelayMin; timeout > 0; delay = min(2*delay, forward.DialDelayMax) {
		timeout -= delay
		dials++
	}
	return dials + 1
}

// openBreaker opens the breaker of a node. It allows no probe until nodehealth.ProbeInterval after lastFailure.
func openBreaker(t *testing.T, proxy *Proxy, node ring.Node, lastFailure time.Time) {
	t.Helper()
	to := upstream.Target{Node: node.ID, Address: node.Address}
	for i := range nodehealth.BreakerFailuresMin {
		after := nodehealth.BreakerTimeout * time.Duration(i) / (nodehealth.BreakerFailuresMin - 1)
		proxy.first.health.Breakers.RecordFailure(to, false, lastFailure.Add(after-nodehealth.BreakerTimeout))
	}
	if len(proxy.first.health.Breakers.OpenNodes()) == 0 {
		t.Fatal("the breaker is not open")
	}
}

// TestBreakerClosedByRing checks that a breaker is closed when the ring has reported the node as down and then as up.
func TestBreakerClosedByRing(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	n1 := up("n1", node.address())
	proxy, fake := start(t, ringOf(t, 1, 1, n1))
	openBreaker(t, proxy, n1, time.Now().Add(never)) // so no probe can close it
	refused(t, proxy, getA, 503, "owner_down")
	down := n1
	down.Status = ring.StatusDown
	publish := func(number uint64, node ring.Node) {
		fake.publish(ringOf(t, number, 1, node))
		wait.For(t, "the new ring", func() bool { return proxy.first.routes.Ring().Version().Number == number })
	}
	publish(2, down)
	refused(t, proxy, getA, 503, "owner_down")
	publish(3, n1)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { served(t, proxy, getA, "ok") })
	}
	all.Wait()
}

// TestWithoutKeyAvoidsFailedNode checks that requests without a key are not sent to a node whose breaker is open.
func TestWithoutKeyAvoidsFailedNode(t *testing.T) {
	t.Parallel()
	var count atomic.Int64
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		count.Add(1)
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	dead, _ := closedPort(t)
	n1, n2 := up("n1", dead), up("n2", node.address())
	proxy, _ := start(t, viewOf(t, 1, func(table *ring.Table) {
		*table = *ringOf(t, 1, 1, n1, n2).Table
	}, func(settings *api.Settings) { settings.NoKey = api.NoKeyAny }))
	openBreaker(t, proxy, n1, time.Now())
	for range 10 {
		served(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\n\r\n", "ok")
	}
	if count.Load() != 10 {
		t.Errorf("the other node received %d requests", count.Load())
	}
}
