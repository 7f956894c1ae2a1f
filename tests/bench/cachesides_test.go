//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// cacheSide is a way to shard caches.
type cacheSide struct {
	name  string
	start func(*testing.T, []nginxCache) cacheFront
}

// cacheFront is a side that runs.
type cacheFront struct {
	proxy       *cluster.Process
	address     string
	awaitCaches func() // returns when the side has taken all caches back
	// withoutQuorum runs a function while most members are down. It is nil if the side has no members.
	withoutQuorum func(func())
}

const (
	sideCache   = "stead --cache"
	sideHAProxy = "haproxy"
)

var cacheSides = []cacheSide{
	{sideCache, steadBeforeCaches("--cache")},
	{sideHAProxy, haproxyBeforeCaches("")},
	{"stead, reset", steadBeforeCaches("--keys", "url")},
	{"haproxy, factor 125", haproxyBeforeCaches("hash-balance-factor 125")},
}

// steadBeforeCaches starts three members with the flags, and one proxy. All timers are the defaults.
func steadBeforeCaches(flags ...string) func(*testing.T, []nginxCache) cacheFront {
	return func(t *testing.T, caches []nginxCache) cacheFront {
		c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, ControlArgs: flags})
		for _, cache := range caches {
			_, err := c.Client.Register(t.Context(), api.Registration{
				ID: api.NodeID(cache.Name), Address: cache.address, Lease: api.LeaseNone, OnDown: api.OnDownReset, Check: &api.Check{HTTP: "/health"},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		var front cacheFront
		front.awaitCaches = func() {
			c.Await("all caches to have slots", func(ctx context.Context) bool {
				list, err := c.Client.Nodes(ctx)
				return err == nil && !slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Slots == 0 || node.Lent > 0 })
			})
		}
		front.withoutQuorum = func(fault func()) {
			c.Members[0].Kill()
			c.Members[1].Kill()
			fault()
			c.Members[0].Start()
			c.Members[1].Start()
		}
		front.awaitCaches()
		front.proxy, front.address = startSteadProxy(t, c, cluster.Binary(t))
		return front
	}
}

// haproxyCacheConfig lets HAProxy repeat a request at another cache, which it does not by default.
const haproxyCacheConfig = `
global
  nbthread 1
defaults
  mode http
  timeout connect 1s
  timeout client 75s
  timeout server 75s
  http-reuse always
listen caches
  bind %s
  balance uri whole
  hash-type consistent
  %s
  option httpchk GET /health
  option redispatch 1
  retry-on conn-failure empty-response
  default-server check inter 1s fall 3
%s`

func haproxyBeforeCaches(line string) func(*testing.T, []nginxCache) cacheFront {
	return func(t *testing.T, caches []nginxCache) cacheFront {
		var servers strings.Builder
		for _, cache := range caches {
			fmt.Fprintf(&servers, "  server %s %s\n", cache.Name, cache.address)
		}
		address := cluster.FreeAddress(t)
		config := writeConfig(t, fmt.Sprintf(haproxyCacheConfig, address, line, servers.String()))
		return cacheFront{proxy: cluster.Run(t, "haproxy", needTool(t, "haproxy"), "-db", "-q", "-f", config), address: address, awaitCaches: func() {}}
	}
}

// needTool returns the path of a program whose Debian package has the same name.
func needTool(t *testing.T, name string) string {
	path, err := findTool(name, "apt-get install "+name)
	if err != nil {
		t.Skip(err)
	}
	return path
}

const nginxCacheConfig = `
daemon off;
master_process off;
error_log stderr crit;
pid pid;
events {}
http {
  access_log off;
  proxy_cache_path cache keys_zone=pages:8m use_temp_path=off;
  upstream origin { server %s; keepalive 32; }
  server {
    listen %s;
    location = /health { return 200; }
    location / {
      proxy_pass http://origin;
      proxy_http_version 1.1;
      proxy_set_header Connection "";
      proxy_cache pages;
      proxy_cache_key "$http_stead_cache_epoch $request_uri";
      proxy_cache_valid 1h;
      add_header X-Cache $upstream_cache_status;
      add_header X-Node %s;
    }
  }
}
`

type nginxCache struct {
	*cluster.Process
	address string
}

// startNginxCaches starts empty caches of an origin whose pages have 1,000 bytes.
func startNginxCaches(t *testing.T, count int) (caches []nginxCache) {
	page := []byte(strings.Repeat("x", 1000))
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(page) }))
	t.Cleanup(origin.Close)
	for i := range count {
		name, address := fmt.Sprint("cache", i+1), cluster.FreeAddress(t)
		config := writeConfig(t, fmt.Sprintf(nginxCacheConfig, origin.Listener.Addr(), address, name))
		caches = append(caches, nginxCache{cluster.Run(t, name, needTool(t, "nginx"), "-e", "stderr", "-p", t.TempDir(), "-c", config), address})
	}
	return caches
}
