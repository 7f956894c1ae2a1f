//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/acme"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestACME gets certificates from Pebble, in a network namespace with the real ports. The leader is killed during an order.
func TestACME(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	if err := hosts.IP("", "link set lo up"); err != nil {
		t.Skip(err)
	}
	hosts.UseNameServer(t)
	ca, seal := acme.Start(t, "127.0.0.53:53", 80), sealKeyFlag(t)
	c := cluster.Start(t, cluster.Options{Members: 3, Nodes: 1, DNS: true, TLS: true, ControlArgs: []string{
		"--slots", "256", "--keys", "host:{key}.example.test", "--dns-ttl", "1s", seal,
		"--acme-email", "ops@example.test", "--acme-url", ca.URL, "--acme-ca", ca.ServerFile, "--acme-dns",
	}})
	var visitors []hostClient
	for i, address := range []string{"127.0.0.11", "127.0.0.12"} {
		visitors = append(visitors, hostClient{t: t, http: address + ":80", https: address + ":443", roots: ca.Roots})
		c.AddProxy("--listen", address+":80", "--https-listen", address+":443", seal)
		c.AwaitProxy(i)
	}
	stead(t, c, "domains", "add", "bücher.test", "acme")
	stead(t, c, "domains", "add", "*.example.test")
	visitors[0].expect("PUT", "http://bücher.test/kv/acme", " 201 ")
	awaitDomain(t, c, "bücher.test", api.DomainWaiting, "has no address in DNS")
	awaitDomain(t, c, "*.example.test", api.DomainWaiting, "make it a CNAME of _acme-challenge.proxy.stead")

	leader := c.Leader()
	follower := c.DNSAddrs[(leader+1)%3]
	kill := sync.OnceFunc(c.Members[leader].Kill)
	ca.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, acme.FinalizePath) {
			kill()
		} else if strings.HasPrefix(r.URL.Path, acme.ChallengePath) {
			resolveChallenges(t, ca, follower)
		}
		return false
	})
	ca.DNS.AddDNSARecord("xn--bcher-kva.test", []string{"127.0.0.12", "127.0.0.11"})
	ca.DNS.AddDNSCNAMERecord("_acme-challenge.example.test", "_acme-challenge.proxy.stead")
	resolveChallenges(t, ca, follower)
	awaitDomain(t, c, "bücher.test", api.DomainValid, "")
	awaitDomain(t, c, "*.example.test", api.DomainValid, "")

	orders := ca.Orders.Load()
	steadPrints(t, c, true, "*.example.test", "domains", "add", "acme.example.test")
	replaceProcess(t, c.Proxies[0])
	for _, v := range visitors {
		v.expect("GET", "https://bücher.test/kv/acme", "200 hello")
		v.expect("GET", "https://acme.example.test/kv/acme", "200 hello")
		v.expect("GET", "http://bücher.test/", "308 https://xn--bcher-kva.test/")
		v.expect("GET", "http://bücher.test/.well-known/acme-challenge/%3Cb%3E", "not the token")
		v.expect("GET", "https://stranger.test/", "unrecognized name")
	}
	if orders > 4 || ca.Orders.Load() != orders {
		t.Errorf("two hosts took %d orders, and %d followed", orders, ca.Orders.Load()-orders)
	}
}

// replaceProcess has another process take over a proxy's sockets.
func replaceProcess(t *testing.T, proxy *cluster.Process) {
	proxy.Signal(syscall.SIGUSR2)
	var pid int
	wait.For(t, "a new process", func() bool {
		_, after, _ := strings.Cut(proxy.Output(), `finishes its requests" pid=`)
		_, err := fmt.Sscan(after, &pid)
		return err == nil
	})
	t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
	wait.For(t, "the end of the old process", func() bool { return syscall.Kill(proxy.PID(), 0) != nil })
}

func awaitDomain(t *testing.T, c *cluster.Cluster, host string, state api.DomainState, problem string) {
	t.Helper()
	wait.NoError(t, func() error {
		list, err := c.Client.Domains(t.Context(), host)
		if err != nil || len(list.Domains) != 1 || list.Domains[0].State != state || !strings.Contains(list.Domains[0].Problem, problem) {
			return fmt.Errorf("got %+v, %v; want %s %q", list, err, state, problem)
		}
		return nil
	})
}

// resolveChallenges copies the TXT records from a member's DNS, because Pebble's DNS server follows no delegation.
func resolveChallenges(t *testing.T, ca *acme.CA, member string) {
	const name = "_acme-challenge.proxy.stead."
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, member)
	}}
	texts, err := resolver.LookupTXT(t.Context(), name)
	if err != nil {
		t.Error(err)
	}
	for _, text := range texts {
		if !slices.Contains(ca.DNS.GetDNSTXTRecords(name), text) {
			ca.DNS.AddDNSTXTRecord(name, text)
		}
	}
}
