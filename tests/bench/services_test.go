//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	servicesIdleRounds = flag.Int("services-idle-rounds", 3, "rounds of TestServicesIdle; each starts both clusters")
	servicesIdleBefore = flag.Duration("services-idle-before", 150*time.Second, "how long the clusters are idle before each measurement")
	servicesIdleTime   = flag.Duration("services-idle-time", 20*time.Second, "duration of each measurement")
	servicesRounds     = flag.Int("services-rounds", 21, "rounds of TestServicesRequest")
)

const (
	idleServices   = 10
	routedServices = 50
)

// idleCost has the figures of a cluster's members and proxies in each round.
type idleCost struct {
	memberCPU, proxyCPU, cpu          []float64 // percent of a core
	memberMemory, proxyMemory, memory []float64 // MiB
}

// TestServicesIdle measures what idle services cost three members and two proxies. Each service has three static nodes without checks, and
// the default number of slots. A cluster with one service and one with ten run side by side, and are measured during the same seconds.
// Private memory is what a process shares with no other one, so it leaves the binary out.
//
// An idle process collects its garbage only every two minutes, and its memory grows until the first time. The measurement begins after that.
func TestServicesIdle(t *testing.T) {
	nodes := startBackends(t, backendCount).plain
	var one, many idleCost
	for round := range *servicesIdleRounds {
		t.Run(fmt.Sprint("round ", round+1), func(t *testing.T) {
			small, large := startIdleServices(t, 1, nodes), startIdleServices(t, idleServices, nodes)
			time.Sleep(*servicesIdleBefore)
			endOfOne, endOfMany := one.begin(small), many.begin(large)
			time.Sleep(*servicesIdleTime)
			endOfOne()
			endOfMany()
		})
	}
	var table figures
	table.add("", "1 service", fmt.Sprint(idleServices, " services"), "ratio")
	row := func(name string, one, many []float64) {
		table.add(name, fmt.Sprintf("%.2f", median(one)), fmt.Sprintf("%.2f", median(many)), fmt.Sprintf("%.2f", medianRatio(many, one)))
	}
	row("members, % of a core", one.memberCPU, many.memberCPU)
	row("proxies, % of a core", one.proxyCPU, many.proxyCPU)
	row("all, % of a core", one.cpu, many.cpu)
	row("members, private MiB", one.memberMemory, many.memberMemory)
	row("proxies, private MiB", one.proxyMemory, many.proxyMemory)
	row("all, private MiB", one.memory, many.memory)
	table.print(fmt.Sprintf("Idle services on three members and two proxies, medians of %d rounds of %v", *servicesIdleRounds, *servicesIdleTime))
}

func startIdleServices(t *testing.T, count int, nodes []string) *cluster.Cluster {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Proxies: 2})
	registerBackends(c, nodes)
	for _, service := range append(addStaticServices(c, nodes, numbered("s%d.example", count-1)), c) {
		service.Settle()
	}
	return c
}

// begin begins a round's measurement.
func (f *idleCost) begin(c *cluster.Cluster) (end func()) {
	members, proxies := pidsOf(c.Members), pidsOf(c.Proxies)
	began, membersBefore, proxiesBefore := time.Now(), cpuNanoseconds(members), cpuNanoseconds(proxies)
	return func() {
		percent := func(used time.Duration) float64 { return 100 * used.Seconds() / time.Since(began).Seconds() }
		memberCPU, proxyCPU := percent(cpuNanoseconds(members)-membersBefore), percent(cpuNanoseconds(proxies)-proxiesBefore)
		f.memberCPU, f.proxyCPU, f.cpu = append(f.memberCPU, memberCPU), append(f.proxyCPU, proxyCPU), append(f.cpu, memberCPU+proxyCPU)
		ofMembers, ofProxies := privateMiB(members), privateMiB(proxies)
		f.memberMemory, f.proxyMemory = append(f.memberMemory, ofMembers), append(f.proxyMemory, ofProxies)
		f.memory = append(f.memory, ofMembers+ofProxies)
	}
}

func pidsOf(processes []*cluster.Process) (pids []int) {
	for _, process := range processes {
		pids = append(pids, process.PID())
	}
	return pids
}

func privateMiB(pids []int) (sum float64) {
	for _, pid := range pids {
		path := fmt.Sprintf("/proc/%d/smaps_rollup", pid)
		sum += (numberIn(path, "Private_Clean") + numberIn(path, "Private_Dirty")) / 1024
	}
	return sum
}

// TestServicesRequest measures the proxy's CPU time for a request in a cluster with one service, and in two clusters with 50. In one of
// these, each service has a host of its own. In the other, each has a path of the same host. All services have the same back ends, and the
// requests go to the last one. The load is the headline of TestProxies, in turns, with nodes that speak HTTP/1.1.
func TestServicesRequest(t *testing.T) {
	nodes := startBackends(t, backendCount).plain
	const others = routedServices - 2 // beside the first service and the last
	proxies := []running{
		startRouter(t, "1 service", nodes, nil),
		startRouter(t, fmt.Sprint(routedServices, " services, by host"), nodes, append(numbered("s%d.example", others), "bench.example")),
		startRouter(t, fmt.Sprint(routedServices, " services, by path"), nodes, append(numbered("bench.example/s%d", others), "bench.example/64")),
	}
	costs := measureInTurns(t, proxies, *servicesRounds)
	var table figures
	table.add("", "CPU µs/request", "its range", "ratio")
	for i, proxy := range proxies {
		table.add(proxy.name, fmt.Sprintf("%.2f", median(costs[i])), rangeOf(costs[i]), fmt.Sprintf("%.3f", medianRatio(costs[i], costs[0])))
	}
	table.print(fmt.Sprintf("A request through the proxy, medians of %d rounds of %v", *servicesRounds, *proxyTime))
}

// startRouter runs a proxy in a cluster with an added service for each route. The first service then has a route too, and so gets no request.
func startRouter(t *testing.T, name string, nodes, routes []string) running {
	c := startRing(t, nodes)
	services := append([]*cluster.Cluster{c}, addStaticServices(c, nodes, routes)...)
	if len(routes) > 0 {
		if _, err := c.Client.SetCluster(t.Context(), api.SettingsPatch{Routes: &[]string{"first.example"}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, service := range services {
		service.Settle()
	}
	proxy := running{name: name}
	proxy.process, proxy.address = startSteadProxy(t, c, cluster.Binary(t), "--mux", "off")
	awaitResponses(t, name, proxy.address)
	return proxy
}

// addStaticServices adds a service for each route. It does not wait until the nodes have their slots.
func addStaticServices(c *cluster.Cluster, nodes, routes []string) (added []*cluster.Cluster) {
	for i, route := range routes {
		add := api.ServiceAdd{Name: fmt.Sprint("s", i), Routes: []string{route}, State: api.StateNone, Keys: []string{"header:" + benchKeyHeader}}
		added = append(added, c.AddService(add, 0))
		registerBackends(added[i], nodes)
	}
	return added
}

// numbered returns a format with each number below count.
func numbered(format string, count int) (texts []string) {
	for i := range count {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return texts
}
