//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// fakeCache responds with the epoch of each request.
type fakeCache struct {
	hangs  atomic.Bool
	purges atomic.Int64
}

// startFakeCaches registers the caches n0, n1 and so on, each of which needs some time for a purge.
func startFakeCaches(t *testing.T, c *cluster.Cluster, count int, purgeTime time.Duration, check string) (caches []*fakeCache) {
	var list strings.Builder
	for i := range count {
		cache := new(fakeCache)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if cache.hangs.Load() {
				<-r.Context().Done()
			} else if r.Method == "PURGE" {
				cache.purges.Add(1)
				time.Sleep(purgeTime)
			}
			fmt.Fprint(w, r.Header.Get(api.HeaderNode), " ", r.Header.Get(api.HeaderCacheEpoch))
		}))
		t.Cleanup(func() {
			server.CloseClientConnections()
			server.Close()
		})
		caches = append(caches, cache)
		fmt.Fprintf(&list, "n%d %s\n", i, server.Listener.Addr())
	}
	file := t.TempDir() + "/caches"
	if err := os.WriteFile(file, []byte(list.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	stead(t, c, "nodes", "sync", "--file", file, "--check", check)
	awaitServing(c, count)
	return caches
}

// TestCacheEpochs: a cache keeps its epoch unless a purge passes it by. Such a purge waits for a proxy that is silent.
func TestCacheEpochs(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: append([]string{"--cache"}, planAtOnce...)})
	c.AddProxy("--deadline", "3s")
	c.AddProxy()
	caches := startFakeCaches(t, c, 2, 0, "/health")
	c.AwaitConverged()
	epoch := func() (found string) {
		asked := 0
		wait.For(t, "a response of n0", func() bool {
			asked++
			found = string(must(t, "GET", fmt.Sprint("http://", c.ProxyAddrs[0], "/", asked), nil).body)
			return strings.HasPrefix(found, "n0 ")
		})
		return found
	}
	purge := func(status int, text string) {
		wait.For(t, "a purge with "+text, func() bool {
			got := must(t, "PURGE", "http://"+c.ProxyAddrs[0]+"/page", nil)
			return got.status == status && strings.Contains(string(got.body), text)
		})
	}
	whileDown := func(meanwhile func()) {
		caches[0].hangs.Store(true)
		awaitServing(c, 1)
		meanwhile()
		caches[0].hangs.Store(false)
		awaitServing(c, 2)
	}
	first := epoch()
	if whileDown(func() {}); epoch() != first {
		t.Errorf("without a purge, %s has become %s", first, epoch())
	}
	whileDown(func() {
		purge(http.StatusOK, `"down":["n0"]`)
		purge(http.StatusOK, `"down":["n0"]`)
	})
	if versions := stead(t, c, "ring", "history", "--versions"); epoch() == first || strings.Count(versions, "a purge has passed by n0") != 1 {
		t.Errorf("after purges, %s has become %s:\n%s", first, epoch(), versions)
	}

	const awaitsSilent = "these proxies may still use outdated pages: p2"
	caches[0].hangs.Store(true)
	awaitServing(c, 1)
	_ = syscall.Kill(c.Proxies[1].PID(), syscall.SIGSTOP)
	purge(http.StatusBadGateway, awaitsSilent)
	caches[0].hangs.Store(false)
	epoch()
	purge(http.StatusBadGateway, awaitsSilent) // it reaches n0 now, but not what n0 has stored for p2
	_ = syscall.Kill(c.Proxies[1].PID(), syscall.SIGCONT)
	purge(http.StatusOK, `"down":[]`)
}

// TestPurgeOfManyCaches has 300 that need 250 ms each. In turn, they would take longer than the proxy's deadline.
func TestPurgeOfManyCaches(t *testing.T) {
	tier.Long(t)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: append([]string{"--cache"}, planAtOnce...)})
	caches := startFakeCaches(t, c, 300, 250*time.Millisecond, `{"http":"/health","interval":"2s","timeout":"3s","failures":2}`)
	for round, hanging := range []int{0, 30} {
		for _, cache := range caches[:hanging] {
			cache.hangs.Store(true)
		}
		began := time.Now()
		got := must(t, "PURGE", "http://"+c.ProxyAddrs[0]+"/page", nil)
		t.Logf("with %d that hang: %d after %v", hanging, got.status, time.Since(began).Round(10*time.Millisecond))
		if got.status != http.StatusOK && hanging == 0 {
			t.Errorf("the purge has got %s", got.body)
		}
		for i, cache := range caches[hanging:] {
			if purges := cache.purges.Load(); purges != int64(round+1) {
				t.Errorf("n%d has got %d purges", hanging+i, purges)
			}
		}
	}
	c.Await("a purge that succeeds", func(context.Context) bool {
		return must(t, "PURGE", "http://"+c.ProxyAddrs[0]+"/page", nil).status == http.StatusOK
	})
}
