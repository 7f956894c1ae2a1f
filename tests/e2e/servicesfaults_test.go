//go:build e2e && linux

package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

var servicesTime = flag.Duration("services-time", 0, "how long TestServicesUnderFaults begins new rounds; 0: it has one round")

const (
	// faultsInTurn is the number of faults before a restore, and after it. After -services-time, there is one.
	faultsInTurn = 3
	// briefOutageMax is longer than the members wait for a leader.
	briefOutageMax = 3 * time.Second
)

// outage is a way in which a process stops serving, and returns.
type outage struct {
	name       string
	begin, end func(*cluster.Process)
}

var outages = []outage{
	{"kill -9", (*cluster.Process).Kill, func(p *cluster.Process) { p.Start() }},
	{"stop", (*cluster.Process).Stop, func(p *cluster.Process) { p.Start() }},
	{"pause", (*cluster.Process).Pause, func(p *cluster.Process) { p.Signal(syscall.SIGCONT) }},
}

// servicesRun is a cluster with two services under load.
type servicesRun struct {
	t        *testing.T
	random   *rand.Rand
	began    time.Time
	services []*loadedService // the cluster's first service, and an added one
	deck     []func()         // the faults that come before any is repeated
	faults   int
}

// TestServicesUnderFaults: two replicated services have the same keys, and nodes with the same ids. Nodes, the leader and proxies are killed,
// stopped and paused. In each round, a third service comes and goes, and one of the two is restored from its backup and from a snapshot.
//
// No value crosses over, and the history of each key is linearizable, so no acknowledged write is lost. A service fails no request
// while only other services have a fault, are restored, added or removed. -faults-seed repeats the faults of a run.
func TestServicesUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	seed := cmp.Or(*faultsSeed, uint64(time.Now().UnixNano()%1_000_000))
	t.Logf("-faults-seed %d", seed)
	r := &servicesRun{t: t, random: rand.New(rand.NewPCG(seed, 0))}
	first := cluster.Start(t, cluster.Options{Members: 3, Proxies: 2, Nodes: 3, TLS: true, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--service", "shop", "--slots", "256", "--plan-delay", "100ms"}})
	shop, stopShop := startRoutedLoad(t, routedService{first, "shop"}, r.random)
	mail, stopMail := startRoutedLoad(t, addRouted(first, "mail", 3), r.random)
	r.services, r.began = []*loadedService{shop, mail}, time.Now()

	rounds := 0
	for ; rounds == 0 || r.hasTime(); rounds++ {
		turn := int(seed%2) + rounds
		r.playRound(r.services[turn%2], r.services[(turn+1)%2], fmt.Sprint("round ", rounds+1))
	}
	stopShop()
	stopMail()
	keys := slices.Compact(slices.Sorted(slices.Values(append(shop.recorder.Keys(), mail.recorder.Keys()...))))
	shop.check(t, keys)
	mail.check(t, keys)
	r.log("faults: %d; rounds with a restore and a third service: %d", r.faults, rounds)
}

func addRouted(first *cluster.Cluster, name string, nodes int) routedService {
	s := routedService{name: name}
	s.Cluster = first.AddService(api.ServiceAdd{Name: name, Routes: []string{s.host()}, SlotBits: api.SlotBitsMin, Replicas: 2}, nodes)
	return s
}

func (r *servicesRun) hasTime() bool { return time.Since(r.began) < *servicesTime }

func (r *servicesRun) log(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("%v: %s", time.Since(r.began).Round(100*time.Millisecond), fmt.Sprintf(format, args...))
}

// playRound restores a service between faults. The snapshot is from before the first faults, and has all three services.
func (r *servicesRun) playRound(restored, other *loadedService, round string) {
	t, first := r.t, r.services[0]
	var third routedService
	r.log("add a third service")
	r.withoutFailures(func() {
		third = addRouted(first.Cluster, "extra", 2)
		third.expectMarks(t, "") // the previous one had that name, too
		third.mark(t, round)
		other.mark(t, round)
	})
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	stead(t, first.Cluster, "snapshot", "save", snapshot)
	r.injectFaults()
	other.unharmedBy(t, func() {
		r.restoreBackup(restored, round)
		r.restoreSnapshot(restored, snapshot)
	})
	r.injectFaults()
	third.Settle()
	for _, s := range []routedService{restored.routedService, other.routedService, third} {
		s.expectMarks(t, round)
	}
	r.withoutFailures(func() { r.remove(third) })
}

func (r *servicesRun) withoutFailures(do func()) {
	r.t.Helper()
	r.services[0].unharmedBy(r.t, func() { r.services[1].unharmedBy(r.t, do) })
}

// restoreBackup keeps the service's clients away from the backup until the restore. So only the marks go back, and the histories stay valid.
func (r *servicesRun) restoreBackup(s *loadedService, round string) {
	r.log("restore %s from its backup", s.name)
	t, backup := r.t, filepath.Join(r.t.TempDir(), "backup")
	s.whileIdle(func() {
		s.mark(t, round)
		stead(t, s.Cluster, "backup", "--out", backup)
		s.mark(t, "after the backup")
		stead(t, s.Cluster, "restore", backup, "--replace", "--yes")
		s.expectMarks(t, round)
	})
}

func (r *servicesRun) restoreSnapshot(s *loadedService, snapshot string) {
	r.log("restore %s from the snapshot", s.name)
	stead(r.t, s.Cluster, "snapshot", "restore", snapshot, "--service", s.name, "--yes")
	r.settle()
}

// remove removes a service with its nodes. Its requests must not reach the first service then, although that has no routes.
func (r *servicesRun) remove(s routedService) {
	r.log("remove the third service")
	for _, node := range s.Nodes {
		node.Kill()
	}
	for _, node := range s.Nodes {
		stead(r.t, s.Cluster, "nodes", "remove", node.Name, "--force")
	}
	stead(r.t, r.services[0].Cluster, "services", "remove", s.name)
	for _, proxy := range s.ProxyAddrs {
		got := must(r.t, "GET", kvURL(proxy, keyNumber(0)), nil, "Host", s.host())
		if got.status != http.StatusNotFound || !strings.Contains(string(got.body), string(api.CodeNoRoute)) {
			r.t.Fatalf("the route of a removed service gets %d %s", got.status, got.body)
		}
	}
}

func (r *servicesRun) injectFaults() {
	for range faultsInTurn {
		if len(r.deck) == 0 {
			r.deck = r.shuffledFaults()
		}
		r.deck[0]()
		r.deck = r.deck[1:]
		r.faults++
		if !r.hasTime() {
			return
		}
	}
}

// shuffledFaults returns each outage for each kind of victim.
func (r *servicesRun) shuffledFaults() (deck []func()) {
	shop, mail := r.services[0], r.services[1]
	for _, o := range outages {
		i, proxy := r.random.IntN(len(shop.Nodes)), shop.Proxies[r.random.IntN(len(shop.Proxies))]
		leader := func() *cluster.Process { return shop.Members[shop.Leader()] }
		deck = append(deck,
			func() { mail.unharmedBy(r.t, func() { r.interrupt(o, "a node of shop", shop.Nodes[i]) }) },
			func() { shop.unharmedBy(r.t, func() { r.interrupt(o, "a node of mail", mail.Nodes[i]) }) },
			func() { r.interrupt(o, "a proxy", proxy) },
			func() { r.interrupt(o, "the leader", leader()) },
			func() {
				r.interrupt(o, "the leader and a node of each service", leader(), shop.Nodes[i], mail.Nodes[i])
			},
		)
	}
	r.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	return deck
}

// interrupt has an outage. Within -services-time, half of them go on until the services have settled without the victims.
func (r *servicesRun) interrupt(o outage, what string, victims ...*cluster.Process) {
	length := time.Duration(r.random.Int64N(int64(briefOutageMax))).Round(time.Millisecond)
	isLong := r.random.IntN(2) == 0 && r.hasTime()
	r.log("%s of %s (%s), for %v; longer: %t", o.name, what, victims[len(victims)-1].Name, length, isLong)
	for _, victim := range victims {
		o.begin(victim)
	}
	time.Sleep(length)
	if isLong {
		r.settle()
	}
	for _, victim := range victims {
		o.end(victim)
	}
	r.settle()
}

func (r *servicesRun) settle() {
	for _, s := range r.services {
		s.Settle()
	}
}
