package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errMissing = &net.DNSError{Err: "no such host", IsNotFound: true}

// names is a name server whose answers a test changes. It answers "ip4" queries, and has no IPv6 addresses.
type names struct {
	mu        sync.Mutex
	addresses []netip.Addr
	err       error
	delay     time.Duration
	delay6    time.Duration
	queries   int // for ip4
}

func (n *names) set(err error, addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err, n.addresses = err, nil
	for _, address := range addresses {
		n.addresses = append(n.addresses, netip.MustParseAddr(address))
	}
}

func (n *names) count() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.queries
}

func (n *names) lookup(ctx context.Context, network, _ string) ([]netip.Addr, error) {
	n.mu.Lock()
	delay, addresses, err := n.delay, n.addresses, n.err
	if network == "ip6" {
		delay, addresses, err = n.delay6, nil, errMissing
	} else {
		n.queries++
	}
	n.mu.Unlock()
	if delay == 0 {
		// Under the race detector, Go can crash when goroutines of a synctest bubble receive at the same time from
		// timers that have already expired.
		return addresses, err
	}
	select {
	case <-time.After(delay):
		return addresses, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// network connects to addresses as a test says, and records the addresses.
type network struct {
	mu     sync.Mutex
	dialed []string
	fails  map[string]bool // the address refuses connections
	hangs  map[string]bool // the address does not respond
}

var errRefused = errors.New("connection refused")

func (n *network) connect(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	n.dialed = append(n.dialed, address)
	fails, hangs := n.fails[address], n.hangs[address]
	n.mu.Unlock()
	if hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if fails {
		return nil, errRefused
	}
	conn, peer := net.Pipe()
	return conn, peer.Close()
}

// dial connects to a name and returns the addresses that were tried, and how long it took.
func dial(t *testing.T, r *Resolver, n *network) (dialed []string, took time.Duration, err error) {
	t.Helper()
	n.mu.Lock()
	n.dialed = nil
	n.mu.Unlock()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	conn, err := r.Dial(ctx, "n1.test:80", n.connect)
	if err == nil {
		_ = conn.Close()
	}
	return n.dialed, time.Since(began), err
}

// expect fails the test unless a name leads to these addresses, in this order, within a time.
func expect(t *testing.T, r *Resolver, n *network, within time.Duration, want ...string) {
	t.Helper()
	dialed, took, err := dial(t, r, n)
	if err != nil || took > within || len(dialed) != len(want) {
		t.Fatalf("tried %v in %v, error %v; want %v within %v", dialed, took, err, want, within)
	}
	for i := range want {
		if dialed[i] != want[i] {
			t.Fatalf("tried %v, want %v", dialed, want)
		}
	}
}

func TestAddressesStayWhileLookupsFail(t *testing.T) {
	for _, failure := range []error{errMissing, &net.DNSError{Err: "server misbehaving", IsTemporary: true}} {
		synctest.Test(t, func(t *testing.T) {
			server, network := &names{}, &network{}
			server.set(nil, "10.0.0.1")
			r := newResolver(server.lookup)
			defer r.Close()
			expect(t, r, network, 0, "10.0.0.1:80")
			server.set(failure)
			for range 100 {
				time.Sleep(time.Hour / 2)
				expect(t, r, network, 0, "10.0.0.1:80")
			}
			server.set(nil, "10.0.0.2")
			time.Sleep(usedInterval)
			expect(t, r, network, 0, "10.0.0.2:80")
		})
	}
}

func TestConnectionsDoNotWaitForTheNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{delay: time.Second}, &network{}
		server.set(nil, "10.0.0.1")
		r := newResolver(server.lookup)
		defer r.Close()
		r.Prepare("n1.test:80", "10.0.0.7:80", "nonsense")
		time.Sleep(2 * time.Second)
		for range 100 {
			time.Sleep(time.Second)
			expect(t, r, network, 0, "10.0.0.1:80")
		}
	})
}

func TestOneIPVersionIsEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{delay6: time.Hour}, &network{}
		server.set(nil, "10.0.0.1")
		r := newResolver(server.lookup)
		defer r.Close()
		expect(t, r, network, 0, "10.0.0.1:80")
		time.Sleep(otherFamilyWait + lookupPause)
		server.set(nil, "10.0.0.2")
		time.Sleep(usedInterval)
		expect(t, r, network, 0, "10.0.0.2:80")
	})
}

func TestAddressesAreTriedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &names{}
		server.set(nil, "10.0.0.1", "10.0.0.2", "10.0.0.3")
		network := &network{hangs: map[string]bool{"10.0.0.1:80": true}, fails: map[string]bool{"10.0.0.2:80": true}}
		r := newResolver(server.lookup)
		defer r.Close()
		expect(t, r, network, attemptDelay, "10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80")
		expect(t, r, network, 0, "10.0.0.3:80") // it accepted the last connection
		network.fails["10.0.0.3:80"], network.hangs = true, nil
		expect(t, r, network, 0, "10.0.0.3:80", "10.0.0.1:80")
		network.fails["10.0.0.1:80"] = true
		if dialed, _, err := dial(t, r, network); !errors.Is(err, errRefused) || len(dialed) != 3 {
			t.Fatalf("tried %v, error %v; want three addresses that refuse", dialed, err)
		}
	})
}

func TestConnectionFindsANewAddressWhileTheOldOneHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{}, &network{}
		server.set(nil, "10.0.0.1")
		r := newResolver(server.lookup)
		defer r.Close()
		expect(t, r, network, 0, "10.0.0.1:80")
		time.Sleep(time.Second)
		server.set(nil, "10.0.0.2")
		network.hangs = map[string]bool{"10.0.0.1:80": true}
		expect(t, r, network, attemptDelay, "10.0.0.1:80", "10.0.0.2:80")
	})
}

func TestNameWithoutAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{}, &network{}
		server.set(errMissing)
		r := newResolver(server.lookup)
		defer r.Close()
		for range 1000 { // a client that tries again at once does not multiply the queries
			_, took, err := dial(t, r, network)
			if missing, ok := errors.AsType[*net.DNSError](err); !ok || !missing.IsNotFound || took > 0 {
				t.Fatalf("got %v after %v, want at once that there is no such host", err, took)
			}
		}
		if server.count() > 1 {
			t.Errorf("%d look-ups, want one", server.count())
		}
		server.set(nil, "10.0.0.1")
		time.Sleep(2 * lookupPause)
		expect(t, r, network, 0, "10.0.0.1:80")

		server.set(errMissing)
		time.Sleep(forgetAfter + 2*unusedInterval)
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.names) > 0 {
			t.Error("a name that does not exist any more is still looked up")
		}
	})
}

func TestSilentNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{delay: time.Hour, delay6: time.Hour}, &network{}
		r := newResolver(server.lookup)
		defer r.Close()
		_, took, err := dial(t, r, network)
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() || took != firstWait {
			t.Errorf("got %v after %v, want a timeout after %v", err, took, firstWait)
		}
	})
}

func TestNamesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, network := &names{}, &network{}
		r := newResolver(server.lookup)
		r.namesMax = 100
		for i := range r.namesMax + 10 {
			r.Prepare("h" + strconv.Itoa(i) + ":80")
		}
		if len(r.names) != r.namesMax {
			t.Errorf("the resolver knows %d names, want %d", len(r.names), r.namesMax)
		}
		expect(t, r, network, 0, "n1.test:80") // the connection looks it up
		r.Close()
		expect(t, r, network, 0, "n1.test:80")
	})
}

func TestAddressesWithoutAName(t *testing.T) {
	r := New(nil)
	defer r.Close()
	for _, address := range []string{"127.0.0.1:80", "[::1]:80", "[fe80::1%lo]:80", ":80", "nonsense"} {
		network := &network{}
		conn, err := r.Dial(t.Context(), address, network.connect)
		if err != nil || network.dialed[0] != address {
			t.Fatalf("%s: tried %v, error %v", address, network.dialed, err)
		}
		_ = conn.Close()
		if allocations := testing.AllocsPerRun(100, func() { HasName("127.0.0.1:80") }); allocations > 0 {
			t.Errorf("%v allocations for an IP address", allocations)
		}
	}
	if len(r.names) > 0 {
		t.Error("the resolver looks up IP addresses")
	}
}
