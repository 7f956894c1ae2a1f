//go:build bench && linux

package bench

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The key that requests are spread by.
const (
	benchKeyHeader   = "X-Shard-Key"
	benchKeyVariable = "x_shard_key" // nginx's name for it
	benchKeys        = 1024
)

// loadSpec is the task of the load generator, a separate process.
type loadSpec struct {
	Address     string
	PIDs        []int // of the proxy, and of those between it and the back ends: their CPU is measured
	Connections int
	Size        int           // bytes of a response's body
	Upload      int           // bytes of a request's body
	New         bool          // a connection for each request
	Rate        float64       // requests a second over all connections; 0: as fast as responses arrive
	Warm, Time  time.Duration // before, and while it is measured
	Idle        bool          // a request on each connection, and then nothing
	TLS         bool
	Streams     int    // requests at a time on each connection, in HTTP/2; 0: HTTP/1.1
	WebSocket   bool   // a message and its echo count as a request
	Core        string // on which the load generator runs; "": any
}

// loadFigures is the result of a load.
type loadFigures struct {
	Requests, Errors int64
	Elapsed, CPU     time.Duration // CPU of the proxy
	P50, P99         time.Duration
	First            string // the first error
	Resident         int64  // memory of the proxy with idle connections, in bytes
	ResidentAtHalf   int64  // with half of them
}

func (f loadFigures) cpuEach() float64 {
	return float64(f.CPU.Nanoseconds()) / 1000 / float64(max(1, f.Requests))
}

// runLoad runs a load in a separate process.
func runLoad(t testing.TB, spec loadSpec) loadFigures {
	t.Helper()
	encoded, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	command := exec.Command(os.Args[0])
	if spec.Core != "" {
		command = exec.Command("taskset", "--cpu-list", spec.Core, os.Args[0])
	}
	command.Env = append(os.Environ(), roleVariable+"="+roleLoad, loadVariable+"="+string(encoded))
	output, err := command.Output()
	if err != nil {
		t.Fatalf("the load generator failed: %v: %s", err, output)
	}
	var figures loadFigures
	if err := json.Unmarshal(output, &figures); err != nil {
		t.Fatal(err)
	}
	return figures
}

// load is a running load generator.
type load struct {
	spec     loadSpec
	requests [benchKeys][]byte
	upload   []byte
	phase    atomic.Int32 // 0 warming up, 1 measuring, 2 over

	errors  atomic.Int64
	mu      sync.Mutex
	first   string
	samples []time.Duration
}

// loadMain is the load generator's main.
func loadMain() {
	var spec loadSpec
	if err := json.Unmarshal([]byte(os.Getenv(loadVariable)), &spec); err != nil {
		panic(err)
	}
	l := &load{spec: spec, upload: make([]byte, spec.Upload)}
	method, fields := "GET", ""
	if spec.New {
		fields = "Connection: close\r\n"
	}
	if spec.Upload > 0 {
		method, fields = "PUT", fmt.Sprintf("%sContent-Length: %d\r\n", fields, spec.Upload)
	}
	for i := range l.requests {
		l.requests[i] = fmt.Appendf(nil, "%s /%d HTTP/1.1\r\nHost: bench.example\r\nUser-Agent: bench/1.0\r\nAccept: */*\r\n%s: key-%04d\r\n%s\r\n",
			method, spec.Size, benchKeyHeader, i, fields)
	}
	work := l.run
	if spec.Idle {
		work = l.idle
	}
	if err := json.NewEncoder(os.Stdout).Encode(work()); err != nil {
		panic(err)
	}
}

func (l *load) run() loadFigures {
	work := l.work
	if l.spec.Streams > 0 {
		work = l.workHTTP2
	}
	var working sync.WaitGroup
	for i := range l.spec.Connections {
		working.Go(func() { work(rand.New(rand.NewPCG(uint64(i), 1))) })
	}
	time.Sleep(l.spec.Warm)
	start, used := time.Now(), cpuNanoseconds(l.spec.PIDs)
	l.phase.Store(1)
	time.Sleep(l.spec.Time)
	l.phase.Store(2)
	elapsed, cpu := time.Since(start), cpuNanoseconds(l.spec.PIDs)-used
	working.Wait()
	return loadFigures{
		Requests: int64(len(l.samples)), Errors: l.errors.Load(), Elapsed: elapsed, CPU: cpu,
		P50: quantile(l.samples, .5), P99: quantile(l.samples, .99), First: l.first,
	}
}

// idle sends one request over each connection, one after another, and then measures the proxy's memory.
func (l *load) idle() (figures loadFigures) {
	held := make([]net.Conn, 0, l.spec.Connections) // without a reference they would be closed
	c := &loadConn{load: l, buffer: make([]byte, 128<<10)}
	for i := range l.spec.Connections {
		if i == l.spec.Connections/2 {
			figures.ResidentAtHalf = l.residentAtRest()
		}
		if err := c.ask(l.requests[0]); err != nil {
			l.failed(err)
			continue
		}
		figures.Requests++
		held, c.conn = append(held, c.conn), nil
	}
	defer runtime.KeepAlive(held)
	figures.Errors, figures.First, figures.Resident = l.errors.Load(), l.first, l.residentAtRest()
	return figures
}

// residentAtRest waits, and returns the proxy's memory in bytes.
func (l *load) residentAtRest() int64 {
	time.Sleep(l.spec.Time)
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", l.spec.PIDs[0]))
	if err != nil {
		panic(err)
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(raw), &size, &resident); err != nil {
		panic(err)
	}
	return resident * int64(os.Getpagesize())
}

// responseWait limits the wait for one response.
const responseWait = 10 * time.Second

// work sends the requests of one connection. At a set rate, a request that is late because of the previous one is
// measured from when it was due.
func (l *load) work(random *rand.Rand) {
	c := &loadConn{load: l, buffer: make([]byte, 128<<10)}
	defer c.close()
	var samples []time.Duration
	due := time.Now()
	for l.phase.Load() < 2 {
		start := time.Now()
		if l.spec.Rate > 0 {
			due = due.Add(time.Duration(random.ExpFloat64() * float64(l.spec.Connections) / l.spec.Rate * float64(time.Second)))
			start = due
			if wait := time.Until(due); wait > 0 {
				time.Sleep(wait)
				start = time.Now()
			}
		}
		err := c.ask(l.requests[random.IntN(benchKeys)])
		if l.phase.Load() != 1 {
			continue
		}
		if err != nil {
			l.failed(err)
			continue
		}
		samples = append(samples, time.Since(start))
	}
	l.addSamples(samples)
}

func (l *load) addSamples(samples []time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.samples = append(l.samples, samples...)
}

func (l *load) failed(err error) {
	l.errors.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == "" {
		l.first = err.Error()
	}
}

// cpuNanoseconds returns the CPU time of the threads of some processes. The scheduler's figures are more precise than the
// ticks of /proc/pid/stat. They lack threads that have ended, but proxies keep theirs.
func cpuNanoseconds(pids []int) (sum time.Duration) {
	for _, pid := range pids {
		sum += processNanoseconds(pid)
	}
	return sum
}

func processNanoseconds(pid int) (sum time.Duration) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		panic(err)
	}
	for _, thread := range threads {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, thread.Name()))
		if err != nil {
			continue // it has ended
		}
		ran, _, _ := strings.Cut(string(raw), " ")
		var nanoseconds int64
		if _, err := fmt.Sscan(ran, &nanoseconds); err != nil {
			panic(err)
		}
		sum += time.Duration(nanoseconds)
	}
	return sum
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	switch n := len(sorted); {
	case n == 0:
		return 0
	case n%2 == 1:
		return sorted[n/2]
	default:
		return (sorted[n/2-1] + sorted[n/2]) / 2
	}
}
