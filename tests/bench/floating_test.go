//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"net/netip"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/floating"
	"github.com/stead-io/stead/tests/internal/hosts"
)

var (
	floatingRounds = flag.Int("floating-rounds", 3, "how often each fault happens to the holder of a floating address")
	floatingOnly   = flag.String("floating-only", "", "the only fault, such as \"planned stop\"")
)

const (
	floatingFaultMin = 2500 * time.Millisecond // how long a fault lasts at least, and how long its end is observed
	floatingFaultMax = 10 * time.Second        // a fault ends before that, when there are answers again
	floatingEndMax   = time.Minute             // after the fault, there must be answers again
	// floatingSettled is how long a host must have had the address before the next fault. keepalived moves it back after 3.6 s.
	floatingSettled = 4 * time.Second
	// floatingNice is the priority of all processes of the benchmark: other work on the machine shall not look like a fault.
	floatingNice = -10
)

var floatingHosts = []string{"p1", "p2", "p3"}

// floatingSystem moves a floating address between hosts.
type floatingSystem interface {
	start(host string)
	// signal sends a signal to all processes of the host. SIGTERM may go only to those that decide where the address is.
	signal(host string, signal syscall.Signal)
	restart(host string)
}

// floatingFault happens to the host that has the address.
type floatingFault struct {
	name        string
	begin, end  func(system floatingSystem, holder string)
	onlyControl bool // other systems have no control plane
}

// TestFloatingAddresses measures how long a floating address gives no answer when something happens to its holder.
//
// Three proxies are hosts of one Ethernet segment, each in its own network namespace. A client sends 50 requests per second, each with
// a new connection. A figure is the longest time between two responses, from the fault until after its end; without a fault it is
// about 20 ms. "With two holders" counts the moments, 5 ms apart, at which two hosts had the address.
//
// keepalived runs beside proxies without --vip. After a cut, the client may go on sending to the host that had the address meanwhile.
func TestFloatingAddresses(t *testing.T) {
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, floatingNice) // the isolated run inherits it; it works without, but less exactly
	if !runIsolated(t, cluster.Binary) {
		return
	}
	segment, err := hosts.NewSegment(floatingHosts...)
	if err != nil {
		t.Skip(err)
	}
	b := &floatingBench{t: t, segment: segment, cluster: floating.Start(t, segment)}
	v4, v6 := segment.Free(0)
	b.table.add("fault", "address of", "median ms", "worst ms", "with two holders")
	if keepalived := newKeepalived(b, v4); keepalived != nil {
		b.measure("keepalived, IPv4", v4, keepalived)
	}
	b.measure("Stead, IPv4", v4, floatingStead{b, v4})
	b.measure("Stead, IPv6", v6, floatingStead{b, v6})
	b.table.print(fmt.Sprintf("A floating address without an answer, %d times each", *floatingRounds))
}

type floatingBench struct {
	t       *testing.T
	segment *hosts.Segment
	cluster *floating.Cluster
	table   figures
}

func (b *floatingBench) faults() []floatingFault {
	send := func(signal syscall.Signal) func(floatingSystem, string) {
		return func(system floatingSystem, holder string) { system.signal(holder, signal) }
	}
	cut := func(direction hosts.Direction) func(floatingSystem, string) {
		return func(_ floatingSystem, holder string) { b.must(b.segment.Cut(holder, direction)) }
	}
	restart := func(system floatingSystem, holder string) { system.restart(holder) }
	heal := func(_ floatingSystem, holder string) { b.must(b.segment.Heal(holder)) }
	return []floatingFault{
		{name: "planned stop", begin: send(syscall.SIGTERM), end: restart},
		{name: "killed", begin: send(syscall.SIGKILL), end: restart},
		{name: "frozen, then continued", begin: send(syscall.SIGSTOP), end: send(syscall.SIGCONT)},
		{name: "cut off", begin: cut(hosts.Both), end: heal},
		{name: "receives nothing", begin: cut(hosts.Received), end: heal},
		{name: "sends nothing", begin: cut(hosts.Sent), end: heal},
		{
			name: "control plane away", onlyControl: true,
			begin: func(floatingSystem, string) { b.cluster.KillMembers() },
			end:   func(floatingSystem, string) { b.cluster.StartMembers() },
		},
	}
}

func (b *floatingBench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// measure causes all faults with one system, and adds the results to the table.
func (b *floatingBench) measure(name string, address netip.Prefix, system floatingSystem) {
	for _, host := range floatingHosts {
		system.start(host)
	}
	watch, err := floating.NewWatch(address.Addr(), floatingHosts...)
	b.must(err)
	defer watch.Close()
	requests := floating.Send(address.Addr())
	defer requests.Close()
	for _, fault := range b.faults() {
		if _, ours := system.(floatingStead); fault.onlyControl && !ours || *floatingOnly != "" && *floatingOnly != fault.name {
			continue
		}
		var gaps []time.Duration
		two := 0
		for range *floatingRounds {
			holder := b.awaitHolder(watch, requests)
			before, _ := watch.Counts()
			requests.Restart()
			fault.begin(system, holder)
			observe(requests, floatingFaultMax)
			fault.end(system, holder)
			observe(requests, floatingEndMax)
			gap, _ := requests.Gap()
			after, err := watch.Counts()
			b.must(err)
			gaps = append(gaps, gap)
			two += after.Two - before.Two
			b.t.Logf("%s, %s: %v without an answer, %d moments with two holders, %v between two moments at most", name, fault.name, gap, after.Two-before.Two, after.PauseMax)
		}
		b.table.add(fault.name, name, milliseconds(quantile(gaps, 0.5)), milliseconds(quantile(gaps, 1)), two)
	}
	for _, host := range floatingHosts {
		system.signal(host, syscall.SIGTERM)
		b.cluster.Proxies[host].StopOrKill()
	}
	b.cluster.Await("the address to vanish", func() bool { return len(watch.Holders()) == 0 })
}

// observe waits for some time, and then until there are answers, but not forever.
func observe(requests *floating.Requests, limit time.Duration) {
	time.Sleep(floatingFaultMin)
	for start := time.Now(); time.Since(requests.LastAnswer()) > floatingFaultMin/10 && time.Since(start) < limit-floatingFaultMin; {
		time.Sleep(floating.RequestInterval)
	}
}

// awaitHolder waits until one host has had the address for some time, and all proxies are ready.
func (b *floatingBench) awaitHolder(watch *floating.Watch, requests *floating.Requests) (holder string) {
	b.t.Helper()
	b.cluster.AwaitReady()
	var since time.Time
	b.cluster.Await("one holder", func() bool {
		now := watch.Holders()
		if len(now) != 1 || now[0] != holder || time.Since(requests.LastAnswer()) > floatingFaultMin/10 {
			since = time.Now()
			if len(now) == 1 {
				holder = now[0]
			}
		}
		return time.Since(since) > floatingSettled
	})
	return holder
}

// floatingStead is the proxy with --vip.
type floatingStead struct {
	*floatingBench
	address netip.Prefix
}

func (s floatingStead) start(host string) {
	s.cluster.StartProxy(host, "--vip", s.address.String(), "--vip-interface", "eth0")
}

func (s floatingStead) signal(host string, signal syscall.Signal) {
	s.cluster.Proxies[host].Signal(signal)
}

func (s floatingStead) restart(host string) {
	s.cluster.Proxies[host].StopOrKill()
	s.cluster.Proxies[host].Start()
}
