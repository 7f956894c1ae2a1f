package network

import (
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Behaviours of a name server beside the codes of DNS.
const (
	silent = -1 - iota
	absent
	referring // it has neither an answer, nor authority, nor recursion
	late      // it answers once the next server has been asked
)

// startServer returns the address of a server whose responses have its number as their id. It tells asked of each query.
func startServer(t *testing.T, number, behaviour int, asked []chan struct{}) netip.AddrPort {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	address := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	if behaviour == absent { // a connected socket keeps the port, and refuses all other senders
		_ = conn.Close()
		other, err := net.Dial("udp", address.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = other.Close() })
		return other.LocalAddr().(*net.UDPAddr).AddrPort()
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = conn.Close()
		serving.Wait()
	})
	serving.Go(func() {
		_, client, err := conn.ReadFrom(make([]byte, queryMax))
		close(asked[number])
		if err != nil || behaviour == silent {
			return
		}
		if behaviour == late {
			<-asked[number+1]
		}
		header := dns.MsgHdr{Id: uint16(number), Response: true, RecursionAvailable: behaviour != referring, Rcode: max(behaviour, 0)}
		response, _ := (&dns.Msg{MsgHdr: header}).Pack()
		_, _ = conn.WriteTo(response, client)
	})
	return address
}

func TestAsk(t *testing.T) {
	const none, never, soon = -1, time.Hour, 20 * time.Millisecond
	f := func(want int, timeout time.Duration, behaviours ...int) {
		t.Helper()
		r := resolver{timeout: timeout, attempts: int(time.Minute / soon)}
		if want == none {
			r.attempts = 1
		}
		asked := []chan struct{}{make(chan struct{}), make(chan struct{}), make(chan struct{})}
		for number, behaviour := range behaviours {
			r.servers = append(r.servers, startServer(t, number, behaviour, asked))
		}
		got := none
		response, err := r.ask(t.Context(), "udp", make([]byte, headerSize))
		if err == nil {
			got = int(response[1])
		}
		if got != want {
			t.Errorf("%v: got the response of server %d, want %d: %v", behaviours, got, want, err)
		}
	}
	f(0, never, dns.RcodeSuccess, dns.RcodeSuccess)
	f(0, never, dns.RcodeNameError, dns.RcodeSuccess)
	for _, failure := range []int{dns.RcodeServerFailure, dns.RcodeRefused, dns.RcodeNotImplemented, referring, absent} {
		f(2, never, failure, failure, dns.RcodeSuccess)
	}
	f(0, never, dns.RcodeServerFailure, absent)
	f(2, soon, silent, silent, dns.RcodeSuccess)
	f(0, soon, late, silent)
	f(0, soon, late, dns.RcodeServerFailure)
	f(none, soon, silent, absent)
}

func TestResolverFile(t *testing.T) {
	f := func(machine, want string) {
		t.Helper()
		if got := string(parseResolver(machine).file()); got != "nameserver 127.0.0.53\n"+want {
			t.Errorf("%q: got %q", machine, got)
		}
	}
	const two = "nameserver 192.0.2.1\nnameserver 2001:db8::1\n"
	f("", "")
	f("# search a\nnameserver 192.0.2.1\nnameserver broken\nsearch  b c\n", "search b c\n")
	f(two, "options timeout:10\n")
	f(two+two+"options ndots:5 timeout:1\n", "options ndots:5 timeout:1\noptions timeout:3\n")
	f(two+"options timeout:99\n", "options timeout:99\noptions timeout:30\n")
}

func TestQueryBeginsAtItsServer(t *testing.T) {
	r := parseResolver("nameserver 192.0.2.1\nnameserver 192.0.2.2\n")
	for address, want := range map[string]string{"192.0.2.2": "192.0.2.2:53", "127.0.0.53": "192.0.2.1:53"} {
		if got := r.from(netip.MustParseAddr(address)).servers; len(got) != 2 || got[0].String() != want {
			t.Errorf("%s: got %v", address, got)
		}
	}
}
