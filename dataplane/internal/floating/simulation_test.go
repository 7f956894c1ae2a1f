package floating

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/leases"
	"github.com/stead-io/stead/tests/tier"
)

var (
	firstSeed = flag.Uint64("seed", 0, "the first seed of TestNeverTwoHolders")
	seeds     = flag.Uint64("seeds", 4, "how many seeds it uses")
)

const simulationStep = 4 * time.Millisecond

// simulation is a network with proxies and members of the control plane. Time is simulated.
type simulation struct {
	t *testing.T

	mu      sync.Mutex
	rng     *rand.Rand
	members map[string]*simulatedMember // by API address
	proxies map[string]*simulatedProxy  // by admin address
	cut     map[[2]string]bool          // from whom to whom nothing arrives
	gaps    time.Duration               // how long no proxy had the address
	log     []string
}

type simulatedMember struct {
	id     api.MemberID
	table  *leases.Table
	isDown bool
}

// simulatedProxy is a proxy with its network interface.
type simulatedProxy struct {
	world   *simulation
	id      string
	keeper  *Keeper
	expires map[netip.Addr]time.Time
	isReady bool

	lateUntil    time.Time // renewals come too late
	cannotRemove bool
}

var errCut = errors.New("no response")

func (s *simulation) reaches(from, to string) bool { return !s.cut[[2]string{from, to}] }

// link is the connection of a proxy with a member.
type link struct {
	world    *simulation
	from, to string
}

func (l link) Close() {}

func (l link) ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, error) {
	for deadline := time.Now().Add(time.Duration(claims.Wait)); ; time.Sleep(simulationStep) {
		if said, ok := l.try(id, claims, !time.Now().Before(deadline)); ok {
			return said, nil
		}
		if ctx.Err() != nil || time.Now().After(deadline.Add(500*time.Millisecond)) {
			return api.AddressPromises{}, errCut
		}
	}
}

func (l link) try(id api.ProxyID, claims api.AddressClaims, isLast bool) (api.AddressPromises, bool) {
	s := l.world
	s.mu.Lock()
	defer s.mu.Unlock()
	member := s.members[l.to]
	if member.isDown || !s.reaches(l.from, l.to) {
		return api.AddressPromises{}, false
	}
	said := api.AddressPromises{Member: member.id, Voters: slices.Clone(simulatedVoters)}
	if claims.Voters == simulatedFingerprint {
		said.Addresses = member.table.Claim(time.Now(), id, claims)
	}
	same := slices.EqualFunc(said.Addresses, claims.Known, func(a, b api.AddressPromise) bool {
		return a.Address == b.Address && a.Promised == b.Promised && a.Holder == b.Holder && a.Next == b.Next && slices.Equal(a.Others, b.Others)
	})
	return said, s.reaches(l.to, l.from) && (isLast || !same || said.Addresses == nil)
}

var (
	simulatedVoters      = []api.AddressVoter{{ID: "c1", API: "c1"}, {ID: "c2", API: "c2"}, {ID: "c3", API: "c3"}}
	simulatedFingerprint = api.FingerprintOf(simulatedVoters)
)

func (p *simulatedProxy) Renew(address netip.Prefix, lifetime time.Duration, before time.Time) error {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	if time.Now().After(before) || time.Now().Before(p.lateUntil) {
		return os.ErrDeadlineExceeded
	}
	if !p.expires[address.Addr()].After(time.Now()) {
		p.world.note("%s gets %v", p.id, address.Addr())
	}
	p.expires[address.Addr()] = time.Now().Add(lifetime + time.Duration(p.world.rng.IntN(260))*time.Millisecond)
	return nil
}

func (p *simulatedProxy) Remove(address netip.Prefix) error {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	if p.cannotRemove {
		return errors.New("cannot remove it")
	}
	p.world.note("%s drops %v", p.id, address.Addr())
	delete(p.expires, address.Addr())
	return nil
}

func (*simulatedProxy) Check(netip.Prefix) error { return nil }

func (*simulatedProxy) Announce(netip.Addr) error { return nil }

func (p *simulatedProxy) Taken(_ context.Context, address netip.Addr) bool {
	time.Sleep(probeTime)
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	return slices.ContainsFunc(p.world.holders(address), func(id string) bool { return id != p.id && p.world.reaches(p.id, id) })
}

// holders lists the proxies that have an address.
func (s *simulation) holders(address netip.Addr) (ids []string) {
	for id, p := range s.proxies {
		if p.expires[address].After(time.Now()) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (s *simulation) ask(from string) func(context.Context, string, string) bool {
	return func(_ context.Context, admin, name string) bool {
		s.mu.Lock()
		other := s.proxies[admin]
		reached := other != nil && other.keeper != nil && s.reaches(from, admin) && s.reaches(admin, from)
		var keeper *Keeper
		if reached {
			keeper = other.keeper
		}
		s.mu.Unlock()
		return reached && keeper.Consent(name)
	}
}

// start starts a proxy. If it ran before, it has what the kernel still has.
func (s *simulation) start(id string, addresses []netip.Prefix) {
	p := s.proxies[id]
	if p == nil {
		p = &simulatedProxy{world: s, id: id, expires: make(map[netip.Addr]time.Time)}
		s.mu.Lock()
		s.proxies[id] = p
		s.mu.Unlock()
	}
	keeper := New(Config{
		ID: api.ProxyID(id), Admin: id, Addresses: addresses, Interface: p, Members: []string{"c1"},
		Connect: func(address string) (Member, error) { return link{s, id, address}, nil },
		Ask:     s.ask(id), Ready: p.ready, Logger: slog.New(slog.DiscardHandler),
	})
	s.change(func() { p.keeper, p.isReady = keeper, true })
}

func (p *simulatedProxy) ready() bool {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	return p.isReady
}

// change changes something that the proxies notice.
func (s *simulation) change(something func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	something()
}

func (s *simulation) setMembersDown(down bool) {
	s.change(func() {
		for _, member := range s.members {
			member.isDown = down
		}
	})
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), members: make(map[string]*simulatedMember),
		proxies: make(map[string]*simulatedProxy), cut: make(map[[2]string]bool),
	}
	for _, voter := range simulatedVoters {
		s.members[voter.API] = &simulatedMember{id: voter.ID, table: leases.New(time.Now())}
	}
	return s
}

// watch checks for some time that no address is on two interfaces.
func (s *simulation) watch(d time.Duration, addresses []netip.Prefix) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(simulationStep) {
		if problem := s.check(addresses); problem != "" {
			s.close()
			s.t.Fatal(problem)
		}
	}
}

func (s *simulation) check(addresses []netip.Prefix) (problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, prefix := range addresses {
		switch holders := s.holders(prefix.Addr()); len(holders) {
		case 0:
			s.gaps += simulationStep
		case 1:
		default:
			return fmt.Sprintf("%v is on %v\n%s", prefix, holders, strings.Join(s.log, "\n"))
		}
	}
	return ""
}

func (s *simulation) note(format string, args ...any) {
	s.log = append(s.log, time.Now().Format("05.000 ")+fmt.Sprintf(format, args...))
}

func (s *simulation) close() {
	for _, p := range s.proxies {
		p.keeper.Close(context.Background())
	}
}

var testAddress = []netip.Prefix{netip.MustParsePrefix("10.0.0.100/24")}

// gap returns how long an address was nowhere during and after a fault.
func gap(t *testing.T, fault func(*simulation, *simulatedProxy)) (gap time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1)
		for _, id := range []string{"p1", "p2", "p3"} {
			s.start(id, testAddress)
		}
		time.Sleep(5 * time.Second)
		var holders []string
		s.change(func() { holders = s.holders(testAddress[0].Addr()) })
		if len(holders) != 1 {
			t.Fatalf("the holders are %v", holders)
		}
		fault(s, s.proxies[holders[0]])
		s.watch(10*time.Second, testAddress)
		gap = s.gaps
		s.close()
	})
	return gap
}

func TestHandovers(t *testing.T) {
	f := func(name string, limit time.Duration, fault func(*simulation, *simulatedProxy)) {
		t.Helper()
		took := gap(t, fault)
		t.Logf("%s: %v without the address", name, took)
		if took > limit {
			t.Errorf("%s: %v without the address, want at most %v", name, took, limit)
		}
	}
	f("the proxy stops", 10*time.Millisecond, func(_ *simulation, p *simulatedProxy) { p.keeper.Close(context.Background()) })
	f("it is not ready", 10*time.Millisecond, func(s *simulation, p *simulatedProxy) { s.change(func() { p.isReady = false }) })
	f("it is busy for a moment", 0, func(s *simulation, p *simulatedProxy) {
		s.change(func() { p.lateUntil = time.Now().Add(600 * time.Millisecond) })
	})
	f("it cannot remove the address", 500*time.Millisecond, func(s *simulation, p *simulatedProxy) {
		s.change(func() { p.cannotRemove = true })
		p.keeper.Close(context.Background())
	})
	f("it is lost and stops before the address has vanished", 1500*time.Millisecond, func(s *simulation, p *simulatedProxy) {
		s.setMembersDown(true)
		s.change(func() {
			for id := range s.proxies {
				s.cut[[2]string{p.id, id}] = true
			}
		})
		for len(p.keeper.Held()) > 0 {
			time.Sleep(simulationStep)
		}
		s.setMembersDown(false)
		go p.keeper.Close(context.Background())
	})
	f("the process that replaces it stops at once", 1000*time.Millisecond, func(s *simulation, p *simulatedProxy) {
		p.keeper.Leave(context.Background())
		s.start(p.id, testAddress)
		time.Sleep(probeTime / 2)
		p.keeper.Close(context.Background())
	})
	f("it is cut off", 1500*time.Millisecond, func(s *simulation, p *simulatedProxy) {
		s.change(func() {
			for _, other := range []string{"c1", "c2", "c3", "p1", "p2", "p3"} {
				s.cut[[2]string{p.id, other}] = true
			}
		})
	})
	f("the members are away", 0, func(s *simulation, _ *simulatedProxy) { s.setMembersDown(true) })
	f("one member restarts", 0, func(s *simulation, _ *simulatedProxy) {
		s.change(func() { s.members["c1"].table = leases.New(time.Now()) })
	})
	f("all members restart", 0, func(s *simulation, _ *simulatedProxy) {
		s.change(func() {
			for _, member := range s.members {
				member.table = leases.New(time.Now())
			}
		})
	})
}

// TestNeverTwoHolders: whatever is cut off, stopped or started again, an address is never on two interfaces, and in the end each proxy
// has one.
func TestNeverTwoHolders(t *testing.T) {
	addresses := []netip.Prefix{testAddress[0], netip.MustParsePrefix("10.0.0.101/24"), netip.MustParsePrefix("fd00::100/64")}
	for seed := *firstSeed; seed < *firstSeed+tier.Size(2, *seeds); seed++ {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, seed)
			s.note("seed %d", seed)
			for _, id := range []string{"p1", "p2", "p3"} {
				s.start(id, addresses)
			}
			for range 40 {
				s.disturb(addresses)
				s.mu.Lock()
				pause := time.Duration(s.rng.IntN(3000)) * time.Millisecond
				s.mu.Unlock()
				s.watch(pause, addresses)
			}
			s.repair()
			s.watch(15*time.Second, addresses)
			s.gaps = 0
			s.watch(5*time.Second, addresses)
			for id, proxy := range s.proxies {
				if held := proxy.keeper.Held(); len(held) != 1 {
					t.Errorf("seed %d: in the end %s has %v", seed, id, held)
				}
			}
			if s.gaps > 0 {
				t.Errorf("seed %d: in the end an address is missing for %v", seed, s.gaps)
			}
			s.close()
		})
	}
}

// disturb makes something fail, or work again.
func (s *simulation) disturb(addresses []netip.Prefix) {
	places := []string{"c1", "c2", "c3", "p1", "p2", "p3"}
	s.mu.Lock()
	member, proxy := s.members[places[s.rng.IntN(3)]], s.proxies[places[3+s.rng.IntN(3)]]
	event := s.rng.IntN(8)
	s.note("event %d %s %s", event, member.id, proxy.id)
	switch event {
	case 0, 1:
		cut := [2]string{places[s.rng.IntN(6)], places[s.rng.IntN(6)]}
		s.note("cut %v", cut)
		s.cut[cut] = true
	case 2:
		clear(s.cut)
	case 3:
		member.isDown = !member.isDown
	case 4:
		member.table = leases.New(time.Now())
	case 5:
		proxy.isReady = !proxy.isReady
	case 6:
		clear(s.cut) // a new proxy that is cut off from the others could take an address that one of them has by their consent
	case 7:
		clear(s.cut)
	}
	s.mu.Unlock()
	switch event {
	case 6:
		proxy.keeper.Close(context.Background())
		s.start(proxy.id, addresses)
	case 7:
		proxy.keeper.Leave(context.Background())
		s.start(proxy.id, addresses)
	}
}

func (s *simulation) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.cut)
	for _, member := range s.members {
		member.isDown = false
	}
	for _, proxy := range s.proxies {
		proxy.isReady = true
	}
}
