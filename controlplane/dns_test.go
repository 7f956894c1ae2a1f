package controlplane

import (
	"net"
	"testing"
)

func TestNameserverHost(t *testing.T) {
	var machine []net.Addr
	for _, ip := range []string{"127.0.0.1", "10.0.0.1", "100.64.0.1", "2001:db8::1", "203.0.113.5"} {
		machine = append(machine, &net.IPNet{IP: net.ParseIP(ip)})
	}
	f := func(listen, advertise string, isForCA bool, want string) {
		t.Helper()
		var config Config
		config.DNS.Advertise, config.ACME.DNS = advertise, isForCA
		if got := config.nameserverHost(listen, "10.0.0.1:7400", machine); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("[::]:53", "", true, "203.0.113.5")
	f("[::]:53", "", false, "10.0.0.1")
	f("10.0.0.2:53", "", true, "10.0.0.2")
	f("10.0.0.2:53", "ns.example.com", false, "ns.example.com")
}
