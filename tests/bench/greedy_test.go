//go:build bench && linux

package bench

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	greedyNeighbours = 20
	greedyTime       = 10 * time.Second
	greedyPause      = 100 * time.Millisecond // between two requests of a tenant, and two looks at the beats
	restartPause     = 400 * time.Millisecond
)

// TestGreedyTenant has one program take what it can, again and again. Its neighbours are on the same node, and write small files. A
// further one is restarted all the time, because a start needs the most of what keys share. The nodes are unprivileged, and have small disks.
func TestGreedyTenant(t *testing.T) {
	r := startPerKey(t, &tenantsRun{disk: "1g,nr_inodes=100k"}, cluster.Binary(t), "--sandbox", "--confine", "--exclude", greedyCache)
	limits := api.LimitChange{Default: true, Memory: new(int64(256 << 20)), Processes: new(int64(64))}
	if _, err := r.Client.ChangeLimits(t.Context(), limits); err != nil {
		t.Fatal(err)
	}
	var keys []string
	for number := 0; len(keys) < greedyNeighbours+2; number++ {
		if _, _, primary, _ := r.view.Locate([]byte(tenantKey(number))); primary.ID == "n1" {
			keys = append(keys, tenantKey(number))
			r.change(http.MethodPut, nodecall.KeyPath, tenantKey(number))
			r.send(http.MethodPost, tenantKey(number))
		}
	}
	var table figures
	table.add("one tenant takes", "requests", "errors", "starts", "failed", "p50, ms", "p99, ms", "longest time between beats, ms", "it gets")
	for _, shared := range sharedThings {
		t.Run(shared.name, func(*testing.T) {
			r.change(http.MethodPost, nodecall.KeyRestartPath, keys[0])
			table.add(r.measureBeside(shared.name, keys[0], keys[1], keys[2:])...)
		})
	}
	table.print("Twenty tenants beside a greedy one; limits of 256 MiB and 64 processes, and a disk of 1 GiB with 100,000 inodes")
}

func (r perKeyRun) measureBeside(what, greedy, restarted string, neighbours []string) []any {
	var (
		running  sync.WaitGroup
		mu       sync.Mutex
		times    []time.Duration
		failures int
		starts   [2]int // all, and those that have failed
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
		r.change(http.MethodPost, nodecall.KeyRestartPath, restarted)
		if starts[0]++; r.try(http.MethodPost, restarted) != nil {
			starts[1]++
		}
		time.Sleep(restartPause)
	})
	repeat(func() {
		if err := r.request(http.MethodPost, r.urlOf(greedy)+"?do="+url.QueryEscape(what)); err != nil && outcome == "200" {
			outcome = cmp.Or(regexp.MustCompile(`(killed|took|the node's disk|the key's program has ended)[^"\n]*`).FindString(err.Error()), "an error")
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
	return []any{what, len(times), failures, starts[0], starts[1], milliseconds(quantile(times, 0.5)), milliseconds(quantile(times, 0.99)),
		fmt.Sprint(longest.Milliseconds()), outcome}
}
