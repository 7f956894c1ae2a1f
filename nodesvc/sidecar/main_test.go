package sidecar

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// role is an environment variable. For tests that need separate processes, it turns the test binary into a service, or into a
// sidecar with a service.
const role = "STEAD_TEST_ROLE"

// TestMain runs the tests, or a role. Tests that start processes do not call t.Parallel: until a child has started its program, it keeps
// the files and ports open that another test closes.
func TestMain(m *testing.M) {
	dbfile.SmallMax = 128 << 10 // so that a large database is cheap
	RunHelper()
	switch os.Getenv(role) {
	case "program":
		programMain(os.Args[1])
	case "service":
		serviceMain(os.Args[1], os.Args[2:])
	case "sidecar":
		sidecarMain(os.Args[1])
	default:
		_ = flag.Set("test.parallel", "4") // they mostly wait; the command line overrides it
		goleak.VerifyTestMain(m)
	}
}

// ignoreSignals is an argument with which the service does not stop on SIGTERM.
const ignoreSignals = "ignore-signals"

// serviceMain runs a service on address until SIGTERM. It prints what happens.
func serviceMain(address string, arguments []string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { os.Exit(7) })
	mux.HandleFunc("/slow", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Println("slow request begins")
		time.Sleep(300 * time.Millisecond)
		_, _ = io.WriteString(w, "slow response")
		fmt.Println("slow request ends")
	})
	go func() { _ = http.Serve(listener, mux) }()
	fmt.Println("service runs")
	for received := range signals {
		fmt.Println("service received", received)
		if !slices.Contains(arguments, ignoreSignals) {
			os.Exit(0)
		}
	}
}

// sidecarMain runs a sidecar with a service until it is killed.
func sidecarMain(address string) {
	config := testConfig(newTestControl(), address)
	config.Command = serviceCommand(address)
	if _, err := Open(config); err != nil {
		panic(err)
	}
	select {}
}

// testControl is a control plane that records its calls.
type testControl struct {
	*solo.Control
	calls chan string // without repetitions

	mu   sync.Mutex
	last string
}

func newTestControl() *testControl {
	control, err := solo.New("header:X-Shard-Key")
	if err != nil {
		panic(err)
	}
	return &testControl{Control: control, calls: make(chan string, 100)}
}

func (c *testControl) record(call string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call != c.last {
		c.last = call
		c.calls <- call
	}
}

// await discards calls until the given one.
func (c *testControl) await(t *testing.T, call string) {
	t.Helper()
	timeout := time.After(wait.Limit)
	for {
		select {
		case got := <-c.calls:
			if got == call {
				return
			}
		case <-timeout:
			t.Fatalf("waited %v for the call %s", wait.Limit, call)
		}
	}
}

// takeCalls returns the calls that were not read yet.
func (c *testControl) takeCalls() string {
	var calls []string
	for {
		select {
		case call := <-c.calls:
			calls = append(calls, call)
		default:
			return strings.Join(calls, " ")
		}
	}
}

func (c *testControl) Register(context.Context, api.Registration) (api.RegisterResponse, error) {
	c.record("register")
	return api.RegisterResponse{Session: "s1", BeatEvery: api.Duration(20 * time.Millisecond), Level: api.LevelLowest}, nil
}

func (c *testControl) Beat(_ context.Context, _ api.NodeID, beat api.Beat) (api.BeatResponse, error) {
	switch {
	case beat.Leaving:
		c.record("leaving")
	case beat.Unhealthy != "":
		c.record("unhealthy")
	default:
		c.record("beat")
	}
	return api.BeatResponse{Level: api.LevelLowest}, nil
}

// A health check fails if it takes longer than its interval, as it may on a busy machine. So tests allow many failures in a row.
const (
	failuresNever = 1000
	failuresSoon  = 20 // for tests in which the service becomes unhealthy
)

func testConfig(control nodesvc.ControlPlane, upstream string) Config {
	config := NewConfig()
	config.Node.ID = solo.Node
	config.Node.ControlPlane = control
	config.Listen = "127.0.0.1:0"
	config.Upstream = upstream
	config.HealthInterval, config.HealthFailures = api.CheckIntervalMin, failuresNever
	return config
}

func openSidecar(t *testing.T, config Config) *Sidecar {
	t.Helper()
	sidecar, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeSidecar(t, sidecar) })
	return sidecar
}

// awaitSlots returns when a sidecar is ready and serves all slots. It takes them one by one, so one key says nothing about another.
func awaitSlots(t *testing.T, sidecar *Sidecar) {
	t.Helper()
	wait.For(t, "all slots", func() bool {
		return sidecar.Ready() == nil && len(sidecar.node.Slots()) == sidecar.node.View().Table.Bits.Slots()
	})
}

func closeSidecar(t *testing.T, sidecar *Sidecar) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	if err := sidecar.Close(ctx); err != nil {
		t.Errorf("close: %v", err)
	}
}

type response struct {
	status int
	header http.Header
	body   string
}

func get(t *testing.T, address, path string, header ...string) response {
	t.Helper()
	got, err := try(http.MethodGet, address, path, nil, header...)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// try sends a request with the sharding key acme. header has lines such as "Name: value"; "Name" removes one.
func try(method, address, path string, body io.Reader, header ...string) (response, error) {
	request, err := http.NewRequest(method, "http://"+address+path, body)
	if err != nil {
		return response{}, err
	}
	request.Header.Set(api.HeaderKey, "acme")
	for _, line := range header {
		name, value, isSet := strings.Cut(line, ": ")
		if request.Header.Set(name, value); !isSet {
			request.Header.Del(name)
		}
	}
	// After "Connection: close", net/http would reset the connection at an early refusal, and the body's write could fail first.
	transport := &http.Transport{DisableCompression: true}
	defer transport.CloseIdleConnections()
	got, err := transport.RoundTrip(request)
	if err != nil {
		return response{}, err
	}
	defer got.Body.Close()
	content, err := io.ReadAll(got.Body)
	return response{status: got.StatusCode, header: got.Header, body: string(content)}, err
}
