//go:build bench && linux

package bench

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	sidecarRounds = flag.Int("sidecar-rounds", 9, "rounds; each measures every chain with every number of connections")
	sidecarTime   = flag.Duration("sidecar-time", 700*time.Millisecond, "duration of each measurement")
	sidecarBuilds = flag.String("sidecar-beside", "", "other builds of stead to measure, separated by commas")
)

// TestSidecar measures two processes between client and service: a proxy and a sidecar, or HAProxy twice. Every chain has the
// same service. The CPU is that of both processes.
//
// Each process may use one core.
func TestSidecar(t *testing.T) {
	at := startBackends(t, 1)
	all := []running{startSidecar(t, "stead", cluster.Binary(t), at.plain[0])}
	for _, build := range commaList(*sidecarBuilds) {
		all = append(all, startSidecar(t, build, build, at.plain[0]))
	}
	if twice, err := startHAProxyTwice(t, at); err == nil {
		all = append(all, twice)
	} else if missing, ok := errors.AsType[errMissing](err); ok {
		fmt.Fprintf(os.Stderr, "skipped: %v\n", missing)
	} else {
		t.Fatal(err)
	}
	cases := []loadCase{{16, 64, "keep-alive"}, {64, 64, "keep-alive"}}
	results := make(map[loadCase][]*result)
	for round := range *sidecarRounds {
		for _, which := range cases {
			if results[which] == nil {
				results[which] = newResults(all, which)
			}
			for turn := range all {
				i := (turn + round) % len(all)
				spec := which.spec(all[i])
				spec.Time = *sidecarTime
				results[which][i].add(runLoad(t, spec))
			}
		}
	}
	var table figures
	table.add("connections", "chain", "requests/s", "CPU µs/request", "p50 ms", "p99 ms", "errors", "CPU/haproxy twice")
	for _, which := range cases {
		for _, s := range summarize(results[which]) {
			table.add(which.Connections, s.Proxy, fmt.Sprintf("%.0f", s.RequestsPerSecond), fmt.Sprintf("%.1f", s.CPUMicroseconds),
				fmt.Sprintf("%.2f", s.P50Milliseconds), fmt.Sprintf("%.2f", s.P99Milliseconds), s.Errors, fmt.Sprintf("%.2f", s.RatioToHAProxy))
		}
	}
	table.print(fmt.Sprintf("proxy and sidecar, medians of %d rounds of %v", *sidecarRounds, *sidecarTime))
}

// startSidecar runs a proxy and a sidecar in front of a service.
func startSidecar(t testing.TB, name, build, service string) running {
	t.Helper()
	c := startControl(t)
	behind := cluster.Run(t, "sidecar", "env", "GOMAXPROCS=1", build, "sidecar", "--id", "b1", "--listen", cluster.FreeAddress(t),
		"--control", c.APIs[0], "--upstream", service, "--health", "/64")
	process, address := startSteadProxy(t, c, build)
	awaitResponses(t, name, address)
	return running{name: name, process: process, address: address, behind: []*cluster.Process{behind}}
}

// startHAProxyTwice runs an HAProxy in front of another one.
func startHAProxyTwice(t testing.TB, at backends) (running, error) {
	t.Helper()
	behind, middle, err := startHAProxy(t, at, plainOneCore)
	if err != nil {
		return running{}, err
	}
	process, address, err := startHAProxy(t, backends{plain: []string{middle}}, plainOneCore)
	if err != nil {
		return running{}, err
	}
	awaitResponses(t, contenderHAProxy, address)
	return running{name: contenderHAProxy, process: process, address: address, behind: []*cluster.Process{behind}}, nil
}
