package site

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestLink(t *testing.T) {
	var proxy api.Proxy
	rules, states := "host:{key}.example.com", map[string]HostState{"valid.com": HostCertified, "expired.com": HostBroken, "parked.com": HostElsewhere}
	f := func(listed, want string) {
		t.Helper()
		proxy.Status, proxy.Address = api.ProxyUp, "10.0.0.1:8080"
		stateOf := func(host string) HostState { return states[host] }
		if got := Link(api.Settings{Keys: []string{rules}}, []byte("acme"), strings.Fields(listed), []api.Proxy{proxy}, stateOf); got != want {
			t.Errorf("%q at %+v: got %q, want %q", listed, proxy, got, want)
		}
	}
	f("valid.com", "") // an old proxy names no scheme

	proxy = api.Proxy{Scheme: "http", Entrance: "10.0.0.1:8080"}
	f("expired.com valid.com", "http://expired.com:8080/")

	proxy = api.Proxy{Scheme: "https", Entrance: "10.0.0.1:8443", Domains: &api.ProxyDomains{HTTPS: true, Seal: "s"}}
	f("", "http://acme.example.com:8080/")
	f("new.com", "http://new.com:8080/")
	f("expired.com new.com parked.com valid.com", "https://valid.com:8443/")
	f("expired.com parked.com", "http://acme.example.com:8080/")
	states["acme.example.com"] = HostCertified
	f("new.com", "https://acme.example.com:8443/")
	f("valid.com", "https://valid.com:8443/")
	states["acme.example.com"] = HostBroken
	f("", "")
	f("parked.com", "http://parked.com:8080/")
	delete(states, "acme.example.com")

	proxy.CertifiedNames = []string{"*.Example.com"}
	f("new.com", "https://acme.example.com:8443/")
	rules = "path:/t/{key}"
	f("", "http://10.0.0.1:8080/t/acme")

	proxy.Domains = nil // its only port has TLS
	f("", "https://10.0.0.1:8443/t/acme")
	rules = "host:{key}.example.org"
	f("new.com", "")
	f("www.example.com", "https://www.example.com:8443/")
	proxy.CertifiedNames = nil
	f("new.com", "https://new.com:8443/")

	proxy = api.Proxy{Scheme: "https", Domains: &api.ProxyDomains{}} // a gateway has the certificates
	f("expired.com", "https://expired.com/")
	proxy.Domains = &api.ProxyDomains{HTTPS: true, Seal: "s"} // a balancer passes both ports on
	f("", "http://acme.example.org/")
	f("valid.com", "https://valid.com/")
}

func TestFirstProxy(t *testing.T) {
	f := func(want string, proxies ...api.Proxy) {
		t.Helper()
		if got := firstProxy(proxies); got.Entrance != want {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
	plain := api.Proxy{Status: api.ProxyUp, Scheme: "http", Entrance: "a:80"}
	secure := api.Proxy{Status: api.ProxyUp, Scheme: "https", Entrance: "b:443"}
	f("")
	f("", api.Proxy{Status: api.ProxyUp, Scheme: "javascript", Entrance: "c:1"})
	f("a:80", api.Proxy{Status: api.ProxyDown, Scheme: "https"}, plain)
	f("a:80", api.Proxy{Status: api.ProxyUp, Scheme: "https", CutOff: "it reaches no node"}, plain)
	f("b:443", plain, secure)
}
