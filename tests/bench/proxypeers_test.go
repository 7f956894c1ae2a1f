//go:build bench && linux

package bench

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var besideBuilds = flag.String("proxy-beside", "", "other builds of stead to measure, separated by commas")

// contender is a proxy in the comparison, limited to one core.
type contender struct {
	name string
	// start runs it in front of the back ends and returns where it listens. If it is not installed,
	// the error is an errMissing.
	start func(t testing.TB, at backends) (*cluster.Process, string, error)
}

// Contenders in the last line, and the one they are compared with.
const (
	contenderMux     = "mux"
	contenderHTTP    = "http"
	contenderHAProxy = "haproxy"
)

// contenders lists the proxies, in the order in which they are measured.
func contenders() []contender {
	all := []contender{
		{contenderMux, func(t testing.TB, at backends) (*cluster.Process, string, error) {
			return startStead(t, cluster.Binary(t), at.mux)
		}},
		{contenderHTTP, func(t testing.TB, at backends) (*cluster.Process, string, error) {
			return startStead(t, cluster.Binary(t), at.plain, "--mux", "off")
		}},
		{contenderHAProxy, startHAProxy},
		{"nginx", startNginx},
		{"caddy", startCaddy},
	}
	for _, build := range commaList(*besideBuilds) {
		all = append(all, contender{filepath.Base(build), func(t testing.TB, at backends) (*cluster.Process, string, error) {
			return startStead(t, build, at.plain)
		}})
	}
	return all
}

// errMissing means that a proxy is not installed. It has the command that installs it.
type errMissing struct{ name, install string }

func (e errMissing) Error() string { return fmt.Sprintf("%s is not installed: %s", e.name, e.install) }

// upstreamIdle is how many idle connections each proxy may keep to a back end: one for each client.
const upstreamIdle = 1024

// startStead runs a proxy in a separate cluster whose nodes are the back ends.
func startStead(t testing.TB, build string, nodes []string, more ...string) (*cluster.Process, string, error) {
	c := startControl(t)
	for i, address := range nodes {
		c.Static(fmt.Sprintf("b%d", i+1), address)
	}
	process, address := startSteadProxy(t, c, build, more...)
	return process, address, nil
}

// startControl runs the control plane for a proxy.
func startControl(t testing.TB) *cluster.Cluster {
	return cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, ControlArgs: []string{"--plan-delay", "100ms", "--keys", "header:" + benchKeyHeader}})
}

// startSteadProxy runs a proxy once the nodes hold all slots.
func startSteadProxy(t testing.TB, c *cluster.Cluster, build string, more ...string) (*cluster.Process, string) {
	c.Await("the back ends to hold all slots", func(ctx context.Context) bool {
		state, err := c.Client.Cluster(ctx)
		if err != nil || state.Unassigned > 0 {
			return false
		}
		change, err := c.Client.Change(ctx, state.Change)
		return err == nil && change.Status == api.ChangeDone
	})
	address := cluster.FreeAddress(t)
	command := append([]string{"GOMAXPROCS=1", build, "proxy", "--listen", address, "--admin-listen", cluster.FreeAddress(t), "--control", c.APIs[0]}, more...)
	return cluster.Run(t, "stead", "env", command...), address
}

const haproxyConfig = `
global
  nbthread 1
  maxconn 9900
defaults
  mode http
  timeout connect 5s
  timeout client 75s
  timeout server 75s
  timeout http-keep-alive 75s
  http-reuse always
frontend clients
  bind %s
  default_backend nodes
backend nodes
  balance hdr(` + benchKeyHeader + `)
  hash-type consistent
%s`

func startHAProxy(t testing.TB, at backends) (*cluster.Process, string, error) {
	path, err := findTool("haproxy", "apt-get install haproxy")
	if err != nil {
		return nil, "", err
	}
	var servers strings.Builder
	for i, backend := range at.plain {
		fmt.Fprintf(&servers, "  server b%d %s pool-max-conn %d\n", i+1, backend, upstreamIdle)
	}
	address := cluster.FreeAddress(t)
	config := writeConfig(t, fmt.Sprintf(haproxyConfig, address, servers.String()))
	return cluster.Run(t, contenderHAProxy, path, "-db", "-q", "-f", config), address, nil
}

const nginxConfig = `
daemon off;
master_process off;
worker_processes 1;
worker_rlimit_nofile 20000;
error_log stderr crit;
pid %[1]s/pid;
events { worker_connections 8192; }
http {
	client_max_body_size 0;
	proxy_request_buffering off;
  access_log off;
  keepalive_requests 1000000000;
  client_body_temp_path %[1]s/body;
  proxy_temp_path %[1]s/proxy;
  fastcgi_temp_path %[1]s/fastcgi;
  uwsgi_temp_path %[1]s/uwsgi;
  scgi_temp_path %[1]s/scgi;
%[3]s
  server {
    listen %[2]s;
    location / {
      proxy_pass http://%[4]s;
      proxy_http_version 1.1;
      proxy_set_header Connection "";
      proxy_set_header Host $http_host;
    }
  }
}
`

func startNginx(t testing.TB, at backends) (*cluster.Process, string, error) {
	lines := "hash $http_" + benchKeyVariable + " consistent;"
	for _, backend := range at.plain {
		lines += " server " + backend + ";"
	}
	return runNginx(t, nginxUpstream("nodes", lines), "nodes")
}

func nginxUpstream(name, lines string) string {
	return fmt.Sprintf("upstream %s { %s keepalive %d; keepalive_requests 1000000000; }\n", name, lines, upstreamIdle)
}

// runNginx passes each request to the upstream with the name target, which may be a variable of nginx.
func runNginx(t testing.TB, upstreams, target string) (*cluster.Process, string, error) {
	path, err := findTool("nginx", "apt-get install nginx")
	if err != nil {
		return nil, "", err
	}
	dir, address := t.TempDir(), cluster.FreeAddress(t)
	config := writeConfig(t, fmt.Sprintf(nginxConfig, dir, address, upstreams, target))
	return cluster.Run(t, "nginx", path, "-p", dir, "-c", config), address, nil
}

const caddyConfig = `{
	admin off
	auto_https off
	log {
		level ERROR
	}
}
http://:%s {
	bind %s
	reverse_proxy %s {
		lb_policy header ` + benchKeyHeader + `
		transport http {
	client_max_body_size 0;
	proxy_request_buffering off;
			keepalive_idle_conns_per_host %d
		}
	}
}
`

func startCaddy(t testing.TB, at backends) (*cluster.Process, string, error) {
	path, err := findTool("caddy", "go install github.com/caddyserver/caddy/v2/cmd/caddy@latest")
	if err != nil {
		return nil, "", err
	}
	address := cluster.FreeAddress(t)
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, "", err
	}
	config := writeConfig(t, fmt.Sprintf(caddyConfig, port, host, strings.Join(at.plain, " "), upstreamIdle))
	return cluster.Run(t, "caddy", "env", "GOMAXPROCS=1", path, "run", "--adapter", "caddyfile", "--config", config), address, nil
}

// findTool looks for a program where root's shell would, and where go install puts programs.
func findTool(name, install string) (string, error) {
	dirs := append(filepath.SplitList(os.Getenv("PATH")), "/usr/sbin", "/usr/local/sbin")
	if binaries, err := exec.Command("go", "env", "GOBIN", "GOPATH").Output(); err == nil {
		gobin, gopath, _ := strings.Cut(strings.TrimSuffix(string(binaries), "\n"), "\n")
		dirs = append(dirs, cmp.Or(gobin, filepath.Join(gopath, "bin")))
	}
	for _, dir := range dirs {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path, nil
		}
	}
	return "", errMissing{name, install}
}

func writeConfig(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// running is a proxy that runs.
type running struct {
	name    string
	process *cluster.Process
	address string
	behind  []*cluster.Process // between the proxy and the back ends
}

func (r running) pids() []int {
	pids := []int{r.process.PID()}
	for _, process := range r.behind {
		pids = append(pids, process.PID())
	}
	return pids
}

// startAll runs all proxies that are installed until the end of the test, and prints how to install the others.
func startAll(t testing.TB, at backends) (all []running) {
	t.Helper()
	for _, contender := range contenders() {
		process, address, err := contender.start(t, at)
		if missing := (errMissing{}); errors.As(err, &missing) {
			fmt.Fprintf(os.Stderr, "skipped: %v\n", missing)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitResponses(t, contender.name, address)
		all = append(all, running{name: contender.name, process: process, address: address})
	}
	return all
}

// awaitResponses waits until a proxy forwards requests to a back end.
func awaitResponses(t testing.TB, name, address string) {
	t.Helper()
	responses := func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = io.WriteString(conn, "GET /64 HTTP/1.1\r\nHost: bench\r\n"+benchKeyHeader+": k\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		return err == nil && response.StatusCode == http.StatusOK && response.ContentLength == 64
	}
	wait.For(t, name+" to respond", responses)
}
