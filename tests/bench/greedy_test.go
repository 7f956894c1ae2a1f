//go:build bench && linux

package bench

import (
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/sidecar"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	greedyNeighbours = 20
	greedyTime       = 10 * time.Second
	greedyPause      = 100 * time.Millisecond // between two requests of a tenant, and two looks at the beats
)

// TestGreedyTenant has one program take what it can, again and again. Its neighbours are on the same node, and write small files.
func TestGreedyTenant(t *testing.T) {
	r := startPerKey(t, &tenantsRun{}, cluster.Binary(t), "--sandbox", "--confine")
	limits := api.LimitChange{Default: true, Memory: new(int64(256 << 20)), Processes: new(int64(64))}
	if _, err := r.Client.ChangeLimits(t.Context(), limits); err != nil {
		t.Fatal(err)
	}
	var keys []string
	for number := 0; len(keys) <= greedyNeighbours; number++ {
		if _, _, primary, _ := r.view.Locate([]byte(tenantKey(number))); primary.ID == "n1" {
			keys = append(keys, tenantKey(number))
			r.change(http.MethodPut, sidecar.KeyPath, tenantKey(number))
			r.send(http.MethodPost, tenantKey(number))
		}
	}
	var table figures
	table.add("one tenant takes", "requests", "errors", "p50, ms", "p99, ms", "longest time between beats, ms", "it gets")
	for _, what := range []string{"nothing", "memory", "processes", "core", "tmp"} {
		r.change(http.MethodPost, sidecar.KeyRestartPath, keys[0])
		table.add(r.measureBeside(what, keys[0], keys[1:])...)
	}
	table.print("Twenty tenants beside one that wants 1 GiB of memory, 500 processes, a core or 1 GiB of /tmp; limits of 256 MiB and 64 processes")
}

func (r perKeyRun) measureBeside(what, greedy string, neighbours []string) []any {
	var (
		running  sync.WaitGroup
		mu       sync.Mutex
		times    []time.Duration
		failures int
		outcome  = "200"
	)
	end := time.Now().Add(greedyTime)
	repeat := func(do func()) {
		running.Go(func() {
			for ; time.Now().Before(end); time.Sleep(greedyPause) {
				do()
			}
		})
	}
	for _, key := range neighbours {
		repeat(func() {
			began, err := time.Now(), r.try(http.MethodPost, key)
			mu.Lock()
			defer mu.Unlock()
			if times = append(times, time.Since(began)); err != nil {
				failures++
			}
		})
	}
	repeat(func() {
		if err := r.request(http.MethodPost, r.urlOf(greedy)+"?do="+what); err != nil && outcome == "200" {
			outcome = regexp.MustCompile(`killed[^"]*|no space.*|$`).FindString(err.Error())
		}
	})
	beats, last, longest := 0.0, time.Now(), time.Duration(0)
	for ; time.Now().Before(end); time.Sleep(greedyPause) {
		if now := r.nodes[0].metric(r.t, "stead_node_beats_total"); now != beats {
			beats, last = now, time.Now()
		}
		longest = max(longest, time.Since(last))
	}
	running.Wait()
	return []any{what, len(times), failures, milliseconds(quantile(times, 0.5)), milliseconds(quantile(times, 0.99)), fmt.Sprint(longest.Milliseconds()), outcome}
}
