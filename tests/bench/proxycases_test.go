//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	proxyPlacements  = flag.String("proxy-placements", "one,two,pinned", "the proxy has one or two cores' worth, or a core of its own")
	proxyKinds       = flag.String("proxy-kinds", "", "only these kinds of load: keep-alive, new, paced, upload, websocket, tls, h2, h2x16")
	proxyConnections = flag.String("proxy-connections", "", "only the loads with these numbers of connections")
	proxySizes       = flag.String("proxy-sizes", "", "only the loads with these sizes of bodies, in bytes")
)

// loadCase is a load: a number of connections of one kind, and the size of the responses or uploads.
type loadCase struct {
	Connections, Size int
	Kind              string
}

func (c loadCase) String() string {
	return fmt.Sprintf("%d connections, %d bytes, %s", c.Connections, c.Size, c.Kind)
}

// headline is the case in the last line.
var headline = loadCase{64, 64, "keep-alive"}

var loadCases = []loadCase{
	{1, 64, "keep-alive"}, {16, 64, "keep-alive"}, headline, {256, 64, "keep-alive"}, {64, 64 << 10, "keep-alive"}, {16, 1 << 20, "keep-alive"},
	{64, 64, "new"}, {64, 64, "paced"}, {16, 256 << 10, "upload"}, {16, 1 << 20, "upload"}, {64, 64, "websocket"},
	{64, 64, "tls"}, {64, 64, "h2"}, {4, 64, "h2x16"},
}

// pacedRate is the number of requests per second of the kind paced.
const pacedRate = 5000

func (c loadCase) spec(proxy running) loadSpec {
	spec := loadSpec{Address: proxy.address, Connections: c.Connections, Size: c.Size, Warm: turnWarm, Time: *proxyTime}
	if proxy.process != nil {
		spec.PIDs = proxy.pids()
	}
	switch c.Kind {
	case "new":
		spec.New = true
	case "paced":
		spec.Rate = pacedRate
	case "upload":
		spec.Size, spec.Upload = responseSizes[0], c.Size
	case "websocket":
		spec.WebSocket = true
	case "tls":
		spec.TLS = true
	case "h2":
		spec.TLS, spec.Streams = true, 1
	case "h2x16":
		spec.TLS, spec.Streams = true, 16
	}
	if spec.TLS {
		spec.Warm *= 3 // for the handshakes
	}
	return spec
}

// selectedCases returns the cases that the flags select.
func selectedCases(t testing.TB) []loadCase {
	t.Helper()
	allows := func(list string, value any) bool {
		return list == "" || slices.Contains(commaList(list), fmt.Sprint(value))
	}
	cases := slices.DeleteFunc(slices.Clone(loadCases), func(c loadCase) bool {
		return !allows(*proxyKinds, c.Kind) || !allows(*proxyConnections, c.Connections) || !allows(*proxySizes, c.Size)
	})
	if len(cases) == 0 {
		t.Fatalf("the flags select none of these loads: %v", loadCases)
	}
	return cases
}

func numbers(t testing.TB, list string) (all []int) {
	t.Helper()
	for text := range strings.SplitSeq(list, ",") {
		number, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, number)
	}
	return all
}

// placement is how the proxy shares the machine with the load generator and the back ends.
type placement struct {
	title                 string
	cores                 int
	proxyCore, othersCore string // "": any
}

var placements = map[string]placement{
	"one":    {title: "on one core's worth each", cores: 1},
	"two":    {title: "on two cores' worth each", cores: 2},
	"pinned": {title: "on a core of their own", cores: 1, proxyCore: "1", othersCore: "0"},
}

func (p placement) pin(t testing.TB, proxies []running, at backends) {
	pinTo := func(core string, process *cluster.Process) {
		if core == "" {
			return
		}
		output, err := exec.Command("taskset", "--all-tasks", "--cpu-list", "--pid", core, strconv.Itoa(process.PID())).CombinedOutput()
		if err != nil {
			t.Fatalf("taskset failed: %v: %s", err, output)
		}
	}
	for _, proxy := range proxies {
		pinTo(p.proxyCore, proxy.process)
	}
	for _, backend := range at.processes {
		pinTo(p.othersCore, backend)
	}
}
