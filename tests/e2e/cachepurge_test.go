//go:build e2e && linux

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const (
	purgedPages      = 200
	nginxPurgeModule = "/usr/lib/nginx/modules/ngx_http_cache_purge_module.so"
)

// cacheRecipe is a file in docs/caches, and the program that reads it.
type cacheRecipe struct {
	file, module string
	command      func(dir, config, address string) []string
	// epoch is the text by which the cache leaves out what it has stored before it was down.
	epoch string
}

var (
	varnishRecipe = cacheRecipe{file: "varnish.vcl", epoch: "Stead-Cache-Epoch", command: func(dir, config, address string) []string {
		return []string{"varnishd", "-F", "-j", "none", "-T", "none", "-n", dir, "-a", address, "-s", "malloc,16m", "-p", "thread_pool_min=20", "-f", config}
	}}
	nginxRecipe = cacheRecipe{file: "nginx.conf", module: nginxPurgeModule, epoch: "$http_stead_cache_epoch", command: func(dir, config, _ string) []string {
		return []string{"nginx", "-e", "stderr", "-p", dir, "-c", config, "-g", "daemon off; master_process off;"}
	}}
)

// write copies the file into a directory with pairs of replacements, and returns its path.
func (r cacheRecipe) write(t *testing.T, dir string, edits ...string) string {
	text, err := os.ReadFile("../../docs/caches/" + r.file)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, r.file)
	if err := os.WriteFile(path, []byte(strings.NewReplacer(edits...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// need skips the test if the cache is not installed.
func (r cacheRecipe) need(t *testing.T) {
	needPrograms(t, r.command("", "", "")[0])
	if _, err := os.Stat(r.module); r.module != "" && err != nil {
		t.Skip(r.module, "is not installed")
	}
}

// start runs a cache in front of an origin, and registers it.
func (r cacheRecipe) start(t *testing.T, c *cluster.Cluster, id api.NodeID, origin *httptest.Server, edits ...string) *cluster.Process {
	dir, address := t.TempDir(), cluster.FreeAddress(t)
	config := r.write(t, dir, append(edits, "127.0.0.1:8000", origin.Listener.Addr().String(), "127.0.0.1:8001", address)...)
	command := r.command(dir, config, address)
	process := cluster.Run(t, string(id), command[0], command[1:]...)
	t.Cleanup(func() { _ = syscall.Kill(-process.PID(), syscall.SIGKILL) }) // Varnish has a child
	registerStatic(t, c, id, address, api.Check{HTTP: "/cache-health"})
	return process
}

// cacheTier is three caches in front of an origin. All of its pages have the same content.
type cacheTier struct {
	*cluster.Cluster
	t                *testing.T
	content, fetches atomic.Int64
	first            *cluster.Process
}

func startCacheTier(t *testing.T, recipe cacheRecipe, edits ...string) *cacheTier {
	recipe.need(t)
	c := &cacheTier{t: t, Cluster: cluster.Start(t, cluster.Options{Members: 1, Proxies: 2, ControlArgs: []string{"--cache", "--plan-delay", "100ms"}})}
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.fetches.Add(1)
		w.Header().Set("Cache-Control", "max-age=3600")
		if strings.HasPrefix(r.URL.Path, "/varies/") {
			w.Header()["Vary"] = []string{"Accept-Encoding", "Accept-Language"}
			w.Header().Set("Accept-Language", r.Header.Get("Accept-Language"))
		}
		fmt.Fprint(w, c.content.Load())
	}))
	t.Cleanup(origin.Close)
	for _, id := range []api.NodeID{"n3", "n2", "n1"} {
		c.first = recipe.start(t, c.Cluster, id, origin, edits...)
	}
	awaitServing(c.Cluster, 3)
	return c
}

// read gets pages through both proxies and in two languages. It returns how many responses were outdated, and which nodes have sent any.
func (c *cacheTier) read(paths []string) (outdated int, nodes map[string]bool) {
	nodes = make(map[string]bool)
	for i, path := range paths {
		for _, language := range []string{"de", "fr"} {
			got := must(c.t, "GET", "http://"+c.ProxyAddrs[i%2]+path, nil, "Host", "example.com", "Accept-Language", language, api.HeaderShow, "node")
			isOfOther := strings.HasPrefix(path, "/varies/") && got.header.Get("Accept-Language") != language
			if got.status != http.StatusOK || isOfOther || strings.Contains(got.header.Get("Vary"), "Cache") {
				c.t.Fatalf("GET %s: %d %v %s", path, got.status, got.header, got.body)
			}
			nodes[got.header.Get(api.HeaderNode)] = true
			if string(got.body) != fmt.Sprint(c.content.Load()) {
				outdated++
			}
		}
	}
	return outdated, nodes
}

// change changes the origin's content, and then sends a purge for each path.
func (c *cacheTier) change(method string, paths ...string) {
	c.content.Add(1)
	for _, path := range paths {
		wait.For(c.t, method+" "+path+" to succeed", func() bool {
			return must(c.t, method, "http://"+c.ProxyAddrs[0]+path, nil, "Host", "example.com").status == http.StatusOK
		})
	}
}

func pagesBelow(dir string) (paths []string) {
	for i := range purgedPages {
		paths = append(paths, fmt.Sprintf("%s/%d?a=b", dir, i))
	}
	return paths
}

// purgeWhileAway returns how many responses are outdated during the absence of n1, and after it.
func (c *cacheTier) purgeWhileAway(dir string, leave, comeBack func()) (outdated int) {
	paths := pagesBelow(dir)
	c.read(paths)
	fetched := c.fetches.Load()
	if c.read(paths); c.fetches.Load()-fetched > purgedPages/2 { // a busy machine may fail a health check
		c.t.Errorf("the second reading of %s has fetched %d pages", dir, c.fetches.Load()-fetched)
	}
	leave()
	awaitServing(c.Cluster, 2)
	c.read(paths)
	c.change("PURGE", paths...)
	during, _ := c.read(paths)
	comeBack()
	awaitServing(c.Cluster, 3)
	after, _ := c.read(paths)
	return during + after
}

// purgeDuringDeath stops n1 and continues it, so that it has all that it had.
func (c *cacheTier) purgeDuringDeath() int {
	signal := func(signal syscall.Signal) func() { return func() { _ = syscall.Kill(-c.first.PID(), signal) } }
	return c.purgeWhileAway("/death", signal(syscall.SIGSTOP), signal(syscall.SIGCONT))
}

// TestPurges: with the manual's recipes, no response is older than a purge.
func TestPurges(t *testing.T) {
	t.Parallel()
	f := func(recipe cacheRecipe, hasBans bool) {
		t.Run(recipe.file, func(t *testing.T) {
			t.Parallel()
			c := startCacheTier(t, recipe)
			command := func(verb string) func() { return func() { stead(t, c.Cluster, "nodes", verb, "n1") } }
			if outdated := c.purgeWhileAway("/drain", command("drain"), command("undrain")); outdated > 0 {
				t.Errorf("%d responses are older than a purge during a drain", outdated)
			}
			if outdated := c.purgeDuringDeath(); outdated > 0 {
				t.Errorf("%d responses are older than a purge during a death", outdated)
			}

			hot := slices.Repeat([]string{"/hot"}, purgedPages)
			wait.For(t, "all nodes to have the hot key", func() bool {
				_, nodes := c.read(hot)
				return len(nodes) == 3
			})
			c.change("PURGE", "/hot")
			if outdated, _ := c.read(hot); outdated > 0 {
				t.Errorf("%d responses are older than the purge of a hot key", outdated)
			}

			c.read(pagesBelow("/varies"))
			c.change("PURGE", pagesBelow("/varies")...)
			if outdated, _ := c.read(pagesBelow("/varies")); outdated > 0 {
				t.Errorf("%d variants are older than their purge", outdated)
			}

			if hasBans {
				c.read(pagesBelow("/banned"))
				c.change("BAN", "/banned/")
				if outdated, _ := c.read(pagesBelow("/banned")); outdated > 0 {
					t.Errorf("%d responses are older than a ban", outdated)
				}
			}
		})
	}
	f(varnishRecipe, true)
	f(nginxRecipe, false)
}

// TestCachePage: the page about caches works as it is, and prints what it shows.
func TestCachePage(t *testing.T) {
	t.Parallel()
	steps, dir, origin := blocks(t, "docs/services/caches.md"), t.TempDir(), port(cluster.FreeAddress(t))
	needPrograms(t, "varnishd")
	needProgramsOf(t, steps...)
	t.Cleanup(func() { stopVarnish(t, dir+"/cache1", dir+"/cache2") })
	config := varnishRecipe.write(t, dir, "8000", origin)
	local := strings.NewReplacer("$PWD/docs/caches/varnish.vcl", config, "$PWD/bin", dir, "bin/cache", dir+"/cache", "8000", origin,
		"--directory docs", "--directory ../../docs", "sleep 3", "while test -e "+dir+"/cache1/_.pid; do sleep 0.1; done")
	for i, step := range steps {
		steps[i].script = pythonServer.ReplaceAllString(local.Replace(step.script), untilPythonServes)
	}
	followPage(t, steps, func(*testing.T, *client.Client) {})
}

// stopVarnish ends the daemons that have these directories. Each removes the file with its id last.
func stopVarnish(t *testing.T, dirs ...string) {
	for _, dir := range dirs {
		wait.For(t, "Varnish to end", func() bool {
			text, _ := os.ReadFile(dir + "/_.pid")
			pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
			return err != nil || syscall.Kill(pid, syscall.SIGTERM) != nil
		})
	}
}

// TestPurgesNeedTheEpoch: without that line of the recipe, a node that was down serves what it has missed.
func TestPurgesNeedTheEpoch(t *testing.T) {
	t.Parallel()
	for _, recipe := range []cacheRecipe{varnishRecipe, nginxRecipe} {
		t.Run(recipe.file, func(t *testing.T) {
			t.Parallel()
			outdated := startCacheTier(t, recipe, recipe.epoch, "None").purgeDuringDeath()
			t.Logf("%d of %d responses after the return are outdated", outdated, 2*purgedPages)
			if outdated == 0 {
				t.Error("the node has forgotten what it had")
			}
		})
	}
}
