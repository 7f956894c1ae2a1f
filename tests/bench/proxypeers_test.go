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
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	proxyNames   = flag.String("proxy-names", "mux,http,mux-single,http-single,mux-before,http-before,haproxy,nginx", "the proxies to measure")
	proxyBefore  = flag.String("proxy-before", cluster.LastRelease, "the commit of the proxies whose names end in -before")
	plainOneCore = front{cores: 1}
)

// front is how a proxy meets its clients.
type front struct {
	cores       int
	certificate string // a PEM file with certificate and key; "": no TLS
}

// contender runs a proxy in front of the back ends and returns where it listens. If the proxy is not installed, the error is an errMissing.
type contender func(t testing.TB, at backends, f front) (*cluster.Process, string, error)

// Contenders in the last line, and the one they are compared with.
const (
	contenderMux     = "mux"
	contenderHTTP    = "http"
	contenderHAProxy = "haproxy"
)

var contenders = map[string]contender{
	contenderMux:     steadContender(cluster.Binary, true),
	contenderHTTP:    steadContender(cluster.Binary, false),
	"mux-single":     steadContender(cluster.Binary, true, "--no-io-uring"),
	"http-single":    steadContender(cluster.Binary, false, "--no-io-uring"),
	"mux-before":     steadContender(binaryBefore, true),
	"http-before":    steadContender(binaryBefore, false),
	contenderHAProxy: startHAProxy,
	"nginx":          startNginx,
}

// canServe is false for nginx with WebSockets, because its configuration passes no upgrade.
func canServe(name string, spec loadSpec) bool { return name != "nginx" || !spec.WebSocket }

func binaryBefore(t testing.TB) string { return cluster.BinaryOf(t, *proxyBefore) }

// steadContender is a build of Stead whose nodes speak stead-mux, or only HTTP/1.1.
func steadContender(build func(testing.TB) string, usesMux bool, more ...string) contender {
	return func(t testing.TB, at backends, f front) (*cluster.Process, string, error) {
		nodes, flags := at.mux, slices.Clone(more)
		if !usesMux {
			nodes, flags = at.plain, append(flags, "--mux", "off")
		}
		if f.certificate != "" {
			flags = append(flags, "--client-tls-cert", f.certificate, "--client-tls-key", f.certificate)
		}
		process, address := startSteadProxyOn(t, startRing(t, nodes), f.cores, build(t), flags...)
		return process, address, nil
	}
}

// errMissing means that a proxy is left out. It has the command that installs the proxy, or another reason.
type errMissing struct{ name, reason string }

func (e errMissing) Error() string { return fmt.Sprintf("%s is missing: %s", e.name, e.reason) }

// upstreamIdle is how many idle connections each proxy may keep to a back end: one for each client.
const upstreamIdle = 1024

// startStead runs a proxy in a separate cluster whose nodes are the back ends.
func startStead(t testing.TB, build string, nodes []string, more ...string) (*cluster.Process, string, error) {
	process, address := startSteadProxy(t, startRing(t, nodes), build, more...)
	return process, address, nil
}

func startRing(t testing.TB, nodes []string) *cluster.Cluster {
	c := startControl(t)
	registerBackends(c, nodes)
	return c
}

func registerBackends(c *cluster.Cluster, nodes []string) {
	for i, address := range nodes {
		c.Static(fmt.Sprintf("b%d", i+1), address)
	}
}

// startControl runs the control plane for a proxy.
func startControl(t testing.TB) *cluster.Cluster {
	return cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, ControlArgs: []string{"--plan-delay", "100ms", "--keys", "header:" + benchKeyHeader}})
}

// startSteadProxy runs a proxy on one core, once the nodes hold all slots.
func startSteadProxy(t testing.TB, c *cluster.Cluster, build string, more ...string) (*cluster.Process, string) {
	return startSteadProxyOn(t, c, 1, build, more...)
}

func startSteadProxyOn(t testing.TB, c *cluster.Cluster, cores int, build string, more ...string) (*cluster.Process, string) {
	c.Await("the back ends to hold all slots", func(ctx context.Context) bool {
		state, err := c.Client.Cluster(ctx)
		if err != nil || state.Unassigned > 0 {
			return false
		}
		change, err := c.Client.Change(ctx, state.Change)
		return err == nil && change.Status == api.ChangeDone
	})
	address := cluster.FreeAddress(t)
	command := append([]string{fmt.Sprint("GOMAXPROCS=", cores), build, "proxy", "--listen", address, "--admin-listen", cluster.FreeAddress(t), "--control", c.APIs[0]}, more...)
	return cluster.Run(t, "stead", "env", command...), address
}

const haproxyConfig = `
global
  nbthread %d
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
  balance %s
  hash-type consistent
%s`

func startHAProxy(t testing.TB, at backends, f front) (*cluster.Process, string, error) {
	return startHAProxyBy(t, "hdr("+benchKeyHeader+")", at.plain, f)
}

// startHAProxyBy hashes the part of a request that balance names.
func startHAProxyBy(t testing.TB, balance string, nodes []string, f front) (*cluster.Process, string, error) {
	path, err := findTool("haproxy", "apt-get install haproxy")
	if err != nil {
		return nil, "", err
	}
	var servers strings.Builder
	for i, backend := range nodes {
		fmt.Fprintf(&servers, "  server b%d %s pool-max-conn %d\n", i+1, backend, upstreamIdle)
	}
	address := cluster.FreeAddress(t)
	bind := address
	if f.certificate != "" {
		bind += " ssl alpn h2,http/1.1 crt " + f.certificate
	}
	config := writeConfig(t, fmt.Sprintf(haproxyConfig, f.cores, bind, balance, servers.String()))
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

func startNginx(t testing.TB, at backends, f front) (*cluster.Process, string, error) {
	if f != plainOneCore {
		return nil, "", errMissing{"nginx", "it is measured only with one core and without TLS"}
	}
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

// startAll runs the selected proxies until the end of the test, and prints which are missing.
func startAll(t testing.TB, at backends, f front) (all []running) {
	t.Helper()
	for _, name := range commaList(*proxyNames) {
		start, known := contenders[name]
		if !known {
			t.Fatalf("no proxy has the name %q", name)
		}
		process, address, err := start(t, at, f)
		if missing, ok := errors.AsType[errMissing](err); ok {
			fmt.Fprintf(os.Stderr, "skipped: %v\n", missing)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitResponsesOver(t, name, address, f.certificate != "")
		all = append(all, running{name: name, process: process, address: address})
	}
	return all
}

// awaitResponses waits until a proxy forwards requests to a back end.
func awaitResponses(t testing.TB, name, address string) { awaitResponsesOver(t, name, address, false) }

func awaitResponsesOver(t testing.TB, name, address string, usesTLS bool) {
	t.Helper()
	responses := func() bool {
		conn, err := loadSpec{Address: address, TLS: usesTLS}.dial()
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = io.WriteString(conn, "GET /64 HTTP/1.1\r\nHost: bench.example\r\n"+benchKeyHeader+": k\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		return err == nil && response.StatusCode == http.StatusOK && response.ContentLength == 64
	}
	wait.For(t, name+" to respond", responses)
}
