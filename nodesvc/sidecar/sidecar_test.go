package sidecar

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// The node registers when the service is healthy. While it is not, the node reports that and refuses requests.
func TestHealth(t *testing.T) {
	t.Parallel()
	var status atomic.Int32
	status.Store(500)
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			w.WriteHeader(int(status.Load()))
		}
		_, _ = io.WriteString(w, "served")
	}))
	defer upstream.Close()
	control := newTestControl()
	config := testConfig(control, strings.TrimPrefix(upstream.URL, "http://"))
	config.HealthFailures = failuresSoon
	sidecar := openSidecar(t, config)
	defer closeSidecar(t, sidecar)

	expectUnhealthy := func(when string) {
		t.Helper()
		got := get(t, sidecar.Addr(), "/")
		if got.status != 503 || !strings.Contains(got.body, string(api.CodeServiceUnhealthy)) || got.header.Get("Retry-After") == "" {
			t.Errorf("%s: %+v", when, got)
		}
		for _, routed := range [][]string{{}, {api.HeaderKey, api.HeaderCluster + ": " + string(control.View().Table.Cluster)}} {
			if got := get(t, sidecar.Addr(), "/healthz", routed...); got.status != 503 {
				t.Errorf("%s: a client gets %+v for the health path", when, got)
			}
		}
		if got := get(t, sidecar.Addr(), "/healthz?x", api.HeaderKey); got.status != int(status.Load()) || got.body != "served" {
			t.Errorf("%s: the response of the health path is %+v", when, got)
		}
		for _, path := range []string{"/", "/healthz"} {
			if got := get(t, sidecar.Addr(), path, api.HeaderNode+": other"); got.status != 421 {
				t.Errorf("%s: the response to a request for another node is %+v", when, got)
			}
		}
	}
	expectUnhealthy("before the first check")
	if calls := control.takeCalls(); calls != "" {
		t.Errorf("before the first check: %s", calls)
	}
	status.Store(204)
	control.await(t, "register")
	control.await(t, "beat")
	if got := get(t, sidecar.Addr(), "/"); got.status != 200 || got.body != "served" {
		t.Errorf("healthy: %+v", got)
	}
	status.Store(301)
	control.await(t, "unhealthy")
	expectUnhealthy("after failures")
	status.Store(200)
	control.await(t, "beat")
	if got := get(t, sidecar.Addr(), "/"); got.status != 200 {
		t.Errorf("healthy again: %+v", got)
	}
	upstream.Close()
	if got := get(t, sidecar.Addr(), "/"); got.status != 503 || !strings.Contains(got.body, string(api.CodeServiceUnhealthy)) {
		t.Errorf("while the service does not listen: %+v", got)
	}
}

// A probe passes no guard, so it can neither write nor name a key to the service. Other requests for its path are guarded.
func TestProbe(t *testing.T) {
	t.Parallel()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, r.RequestURI, " ", r.Header["X-Tenant"], r.Header[api.HeaderAlarm])
	}))
	defer upstream.Close()
	control, address := newTestControl(), strings.TrimPrefix(upstream.URL, "http://")
	sidecar := openSidecar(t, testConfig(control, address))
	defer closeSidecar(t, sidecar)
	awaitStatus(t, sidecar, http.StatusOK)
	f := func(method, key, want string) {
		t.Helper()
		got, err := try(method, sidecar.Addr(), "/healthz?tenant=acme", nil, key, "X-Tenant: acme", api.HeaderAlarm+": x")
		if err != nil || !strings.Contains(got.body, want) {
			t.Errorf("%s with %q: %+v, %v", method, key, got, err)
		}
	}
	f("GET", api.HeaderKey, address+"/healthz [] []")
	f("POST", api.HeaderKey, string(api.CodeNoKey))
	f("GET", api.HeaderKey+": acme", sidecar.Addr()+"/healthz?tenant=acme [acme] []")
}

// Without a health path the service is healthy while it accepts connections, and the guard lets no path pass.
func TestHealthWithoutPath(t *testing.T) {
	upstream := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
	}))
	defer upstream.Close()
	control := newTestControl()
	address := cluster.FreeAddress(t)
	config := testConfig(control, address)
	config.HealthPath, config.HealthFailures = "", failuresSoon
	sidecar := openSidecar(t, config)
	if got := get(t, sidecar.Addr(), "/"); got.status != 503 {
		t.Errorf("before the service listens: %+v", got)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = upstream.Listener.Close()
	upstream.Listener = listener
	upstream.Start()
	control.await(t, "beat")
	if got := get(t, sidecar.Addr(), "/"); got.status != 404 {
		t.Errorf("healthy: %+v", got)
	}
	for _, path := range []string{"/", "/healthz"} {
		if got := get(t, sidecar.Addr(), path, api.HeaderNode+": other"); got.status != 421 {
			t.Errorf("a request for another node got %+v", got)
		}
	}
	_ = listener.Close()
	control.await(t, "unhealthy")
	if got := get(t, sidecar.Addr(), "/"); got.status != 503 {
		t.Errorf("after the service has stopped listening: %+v", got)
	}
}

// serviceCommand returns the command that runs the test binary as a service.
func serviceCommand(address string) []string {
	return []string{"env", role + "=service", "GORACE=atexit_sleep_ms=0", os.Args[0], address}
}

// useCommand has a sidecar start the test binary as its service. It returns the service's output.
func useCommand(config *Config, arguments ...string) *lineReader {
	output := &lineReader{lines: make(chan string, 100)}
	config.Command = append(serviceCommand(config.Upstream), arguments...)
	config.Stdout, config.Stderr = output, os.Stderr
	return output
}

// lineReader splits what is written to it into lines.
type lineReader struct {
	rest  string
	lines chan string
}

func (l *lineReader) Write(text []byte) (int, error) {
	l.rest += string(text)
	for {
		line, rest, complete := strings.Cut(l.rest, "\n")
		if !complete {
			return len(text), nil
		}
		l.rest = rest
		l.lines <- line
	}
}

func (l *lineReader) expect(t *testing.T, want string) {
	t.Helper()
	select {
	case line := <-l.lines:
		if line != want {
			t.Errorf("the service printed %q, want %q", line, want)
		}
	case <-time.After(wait.Limit):
		t.Fatalf("the service does not print %q", want)
	}
}

// Close waits for the requests in progress before it stops the command.
func TestCommandStopsAfterRequests(t *testing.T) {
	control := newTestControl()
	config := testConfig(control, cluster.FreeAddress(t))
	output := useCommand(&config)
	sidecar := openSidecar(t, config)
	output.expect(t, "service runs")
	control.await(t, "beat")
	slow := make(chan response, 1)
	go func() {
		got, _ := try(http.MethodGet, sidecar.Addr(), "/slow", nil)
		slow <- got
	}()
	output.expect(t, "slow request begins")
	closeSidecar(t, sidecar)
	if got := <-slow; got.body != "slow response" {
		t.Errorf("the request in progress got %+v", got)
	}
	output.expect(t, "slow request ends")
	output.expect(t, "service received terminated")
	control.await(t, "leaving")
	if sidecar.Err() != nil {
		t.Errorf("after Close, Err returns %v", sidecar.Err())
	}
}

// A command that ignores SIGTERM is killed after StopTimeout.
func TestCommandIsKilled(t *testing.T) {
	control := newTestControl()
	config := testConfig(control, cluster.FreeAddress(t))
	config.StopTimeout = 2 * time.Second // in which the service prints the signal
	output := useCommand(&config, ignoreSignals)
	sidecar := openSidecar(t, config)
	control.await(t, "beat")
	began := time.Now()
	closeSidecar(t, sidecar)
	if took := time.Since(began); took < config.StopTimeout || took >= stopTimeoutDefault {
		t.Errorf("Close took %v", took)
	}
	output.expect(t, "service runs")
	output.expect(t, "service received terminated")
}

// The sidecar fails when its command ends.
func TestCommandEnds(t *testing.T) {
	control := newTestControl()
	config := testConfig(control, cluster.FreeAddress(t))
	useCommand(&config)
	sidecar := openSidecar(t, config)
	control.await(t, "beat")
	if got := get(t, sidecar.Addr(), "/exit"); got.status != 502 {
		t.Errorf("the request during which the command ended: %+v", got)
	}
	<-sidecar.Done()
	var exit *exec.ExitError
	if !errors.As(sidecar.Err(), &exit) || exit.ExitCode() != 7 {
		t.Errorf("the sidecar has failed with %v", sidecar.Err())
	}
	if got := get(t, sidecar.Addr(), "/"); got.status != 503 {
		t.Errorf("the next request: %+v", got)
	}
	closeSidecar(t, sidecar)
	if calls := control.takeCalls(); !strings.HasSuffix(calls, "leaving") {
		t.Errorf("the last calls are %s", calls)
	}
}

// When the sidecar is killed, the kernel kills its command. Otherwise the command would keep its port.
func TestCommandEndsWithKilledSidecar(t *testing.T) {
	child := exec.Command(os.Args[0], cluster.FreeAddress(t))
	child.Env = append(os.Environ(), role+"=sidecar")
	output, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	reader := bufio.NewReader(output)
	if line, err := reader.ReadString('\n'); line != "service runs\n" {
		t.Fatalf("%q, %v", line, err)
	}
	_ = child.Process.Kill()
	ended := make(chan struct{})
	go func() {
		_, _ = io.ReadAll(reader) // the pipe is open as long as the service runs
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(wait.Limit):
		t.Error("the service is still running")
	}
	_ = child.Wait()
}

// Open refuses invalid settings.
func TestInvalidConfig(t *testing.T) {
	run := func(want string, change func(*Config)) {
		t.Helper()
		config := testConfig(newTestControl(), "127.0.0.1:1")
		change(&config)
		if sidecar, err := Open(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
			if sidecar != nil {
				_ = sidecar.Close(context.Background())
			}
		}
	}
	run("listen address", func(c *Config) { c.Listen = "x" })
	run("cannot advertise", func(c *Config) { c.Listen = ":0" })
	run("upstream address", func(c *Config) { c.Upstream = "x" })
	run("health path", func(c *Config) { c.HealthPath = "healthz" })
	run("health path", func(c *Config) { c.HealthPath = "/healthz?x" })
	run("health interval", func(c *Config) { c.HealthInterval = 0 })
	run("health failures", func(c *Config) { c.HealthFailures = 0 })
	run("has no name", func(c *Config) { c.Command = []string{""} })
	run("stop timeout", func(c *Config) { c.StopTimeout = 0 })
	run("node id", func(c *Config) { c.Node.ID = "" })
	run("cannot start command", func(c *Config) { c.Command = []string{"/does/not/exist"} })
}
