//go:build e2e && linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// cost is what some processes do for a request: objects that they allocate, and calls of write(2), such as messages and appends to a log.
type cost struct{ allocations, writes float64 }

// TestBudgets keeps the key-value store's path as cheap as it is, by counts that do not depend on the machine's speed. One client gets no
// batching, so these are the highest counts. If a change needs more, show with `make bench-peers` that it is worth that.
func TestBudgets(t *testing.T) {
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 3})
	stead(t, c, "nodes", "wait")
	f := func(what, method string, processes []*cluster.Process, metrics []string, budget cost) {
		t.Helper()
		var got cost
		for range 5 { // the work of timers only adds to a count
			got = costOf(t, processes, metrics, func() {
				if got := must(t, method, "http://"+c.ProxyAddrs[0]+"/kv/acme", make([]byte, map[string]int{http.MethodPut: 256}[method])); got.status >= 300 {
					t.Fatalf("%s: %d %s", what, got.status, got.body)
				}
			})
			if t.Logf("%s: %+v", what, got); got.allocations <= budget.allocations && got.writes <= budget.writes {
				return
			}
		}
		t.Errorf("%s costs %+v, and its budget is %+v", what, got, budget)
	}
	f("a write on three nodes", http.MethodPut, c.Nodes, c.NodeAddrs, cost{160, 10})
	f("a read on three nodes", http.MethodGet, c.Nodes, c.NodeAddrs, cost{80, 7})
	f("a request in the proxy", http.MethodGet, c.Proxies, c.AdminAddrs, cost{10, 2})
}

// costOf returns the cost of a request, without what the processes do in the same time while they are idle.
func costOf(t *testing.T, processes []*cluster.Process, metrics []string, request func()) cost {
	const requests = 1000
	count := func(work func()) (_ cost, took time.Duration) {
		stop := cluster.CountAllocations(t, metrics)
		before, began := writesOf(t, processes), time.Now()
		work()
		writes, took := writesOf(t, processes)-before, time.Since(began)
		return cost{stop(), writes}, took
	}
	request()
	busy, took := count(func() {
		for range requests {
			request()
		}
	})
	idle, _ := count(func() { time.Sleep(took) })
	return cost{(busy.allocations - idle.allocations) / requests, (busy.writes - idle.writes) / requests}
}

func writesOf(t *testing.T, processes []*cluster.Process) (sum float64) {
	for _, process := range processes {
		var other, writes float64
		counts, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", process.PID()))
		if err == nil {
			_, err = fmt.Sscanf(string(counts), "rchar: %f\nwchar: %f\nsyscr: %f\nsyscw: %f", &other, &other, &other, &writes)
		}
		if sum += writes; err != nil {
			t.Fatal(err)
		}
	}
	return sum
}
