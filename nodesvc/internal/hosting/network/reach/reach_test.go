package reach

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

var cluster = Machines{
	Addresses: []netip.Addr{netip.MustParseAddr("11.0.0.1"), netip.MustParseAddr("10.0.0.1")},
	Entrances: []netip.AddrPort{netip.MustParseAddrPort("11.0.0.1:443"), netip.MustParseAddrPort("10.0.0.1:443")},
}

// checker returns a function that fails the test unless the reason for a refusal contains a text, or there is none for "".
func checker(t *testing.T, rules Rules, exceptions ...string) func(to, want string) {
	var err error
	if rules.Exceptions, err = ParseExceptions(exceptions); err != nil {
		t.Fatal(err)
	}
	return func(to, want string) {
		t.Helper()
		err := rules.Check(netip.MustParseAddrPort(to), func() (Machines, error) { return cluster, nil })
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", to, err, want)
		}
	}
}

func TestRanges(t *testing.T) {
	check := checker(t, Rules{})
	f := func(first, last, want string) {
		t.Helper()
		check(first+":80", want)
		check(last+":65535", want)
	}
	f("0.0.0.0", "0.255.255.255", "reserved")
	f("1.0.0.0", "9.255.255.255", "")
	f("10.0.0.0", "10.255.255.255", "private")
	f("11.0.0.0", "100.63.255.255", "")
	f("100.64.0.0", "100.127.255.255", "shared")
	f("100.128.0.0", "126.255.255.255", "")
	f("127.0.0.0", "127.255.255.255", "loopback")
	f("128.0.0.0", "168.63.129.15", "")
	f("168.63.129.16", "168.63.129.16", "Azure")
	f("168.63.129.17", "169.253.255.255", "")
	f("169.254.0.0", "169.254.255.255", "link-local")
	f("169.255.0.0", "172.15.255.255", "")
	f("172.16.0.0", "172.31.255.255", "private")
	f("172.32.0.0", "191.255.255.255", "")
	f("192.0.0.0", "192.0.0.255", "reserved")
	f("192.0.1.0", "192.0.1.255", "")
	f("192.0.2.0", "192.0.2.255", "reserved")
	f("192.0.3.0", "192.88.98.255", "")
	f("192.88.99.0", "192.88.99.255", "reserved")
	f("192.88.100.0", "192.167.255.255", "")
	f("192.168.0.0", "192.168.255.255", "private")
	f("192.169.0.0", "198.17.255.255", "")
	f("198.18.0.0", "198.19.255.255", "reserved")
	f("198.20.0.0", "198.51.99.255", "")
	f("198.51.100.0", "198.51.100.255", "reserved")
	f("198.51.101.0", "203.0.112.255", "")
	f("203.0.113.0", "203.0.113.255", "reserved")
	f("203.0.114.0", "223.255.255.255", "")
	f("224.0.0.0", "239.255.255.255", "multicast")
	f("240.0.0.0", "255.255.255.255", "reserved")
	f("[::1]", "[::ffff:10.0.0.1]", "only IPv4")
}

func TestMachines(t *testing.T) {
	f := checker(t, Rules{})
	f("11.0.0.1:7400", "machine of the cluster")
	f("11.0.0.1:443", "")
	f("10.0.0.1:443", "private")

	unknown := errors.New("no list")
	if err := (Rules{}).Check(netip.MustParseAddrPort("11.0.0.2:80"), func() (Machines, error) { return Machines{}, unknown }); err != unknown {
		t.Errorf("without a list of machines: %v", err)
	}
}

func TestExceptionsAndPorts(t *testing.T) {
	f := checker(t, Rules{HasPortList: true, Ports: []int{443}}, "10.0.0.5:5432", "10.1.0.0/16", "11.0.0.1:25")
	f("10.0.0.5:5432", "")
	f("10.0.0.5:443", "--allow-net 10.0.0.5:443")
	f("10.0.0.6:5432", "private")
	f("10.1.255.255:1", "")
	f("11.0.0.1:25", "")
	f("11.0.0.2:25", "--allow-port 25")
	f("11.0.0.2:443", "")

	f = checker(t, Rules{HasPortList: true})
	f("11.0.0.2:443", "--allow-port 443")

	f = checker(t, Rules{}, "0.0.0.0/0")
	f("10.0.0.1:7400", "")
	f("127.0.0.1:7400", "loopback")
	f("0.0.0.0:7400", "reserved")
}

func TestBadExceptions(t *testing.T) {
	f := func(want string, texts ...string) {
		t.Helper()
		if _, err := ParseExceptions(texts); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.3q: %v, want %q", texts, err, want)
		}
	}
	for _, text := range []string{"", "db.internal:5432", "fd00::/8", "[::1]:80", "10.0.0.0/33", ":80", "10.0.0.1,10.0.0.2"} {
		f("no IPv4 address", text)
	}
	for _, text := range []string{"10.0.0.1:", "10.0.0.1:0", "10.0.0.1:65536", "10.0.0.1:http", "10.0.0.1:80-90"} {
		f("from 1 to 65535", text)
	}
	f("write 10.0.0.0/8 for the whole range, or 10.0.0.5 for one", "10.0.0.5/8")
	f("cannot reach 127.0.0.0/8", "127.0.0.1:5432")
	f("there can be 1000", slices.Repeat([]string{"10.0.0.1"}, ExceptionsMax+1)...)
}
