//go:build e2e && linux

package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/wait"
)

// hostClient sends requests for any host to one proxy.
type hostClient struct {
	t           *testing.T
	http, https string // addresses
	roots       *x509.CertPool
	serverName  string // in place of the URL's host
}

// visit returns protocol, status, location and body in one line, or the error.
func (v hostClient) visit(method, url string) string {
	request, err := http.NewRequestWithContext(v.t.Context(), method, url, strings.NewReader("hello"))
	if err != nil {
		v.t.Fatal(err)
	}
	client := http.Client{Timeout: wait.Limit, CheckRedirect: transport.NoRedirect, Transport: &http.Transport{
		ForceAttemptHTTP2: true, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: v.roots, ServerName: v.serverName},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, map[string]string{"http": v.http, "https": v.https}[request.URL.Scheme])
		},
	}}
	response, err := client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%s %d %s%s", response.Proto, response.StatusCode, response.Header.Get("Location"), body)
}

func (v hostClient) expect(method, url, want string) {
	v.t.Helper()
	if got := v.visit(method, url); !strings.Contains(got, want) {
		v.t.Fatalf("%s %s: got %s, want %s", method, url, got, want)
	}
}

func (v hostClient) await(url, want string) {
	v.t.Helper()
	wait.For(v.t, want, func() bool { return strings.Contains(v.visit("GET", url), want) })
}

func secretFile(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func sealKeyFlag(t *testing.T) string {
	return "--seal-key=" + secretFile(t, bytes.Repeat([]byte("5e"), 32))
}

// steadPrints runs a command, and checks whether it succeeds and a text in its output.
func steadPrints(t *testing.T, c *cluster.Cluster, succeeds bool, want string, args ...string) {
	t.Helper()
	if output, err := steadTry(t, c, args...); (err == nil) != succeeds || !strings.Contains(output, want) {
		t.Fatalf("stead %v: %v, want %q:\n%s", args, err, want, output)
	}
}

// TestDomains follows hosts with an operator's own certificates from the command to the deletion of their key.
func TestDomains(t *testing.T) {
	t.Parallel()
	seal := sealKeyFlag(t)
	c := cluster.Start(t, cluster.Options{
		Members: 1, Nodes: 1, State: api.StateManaged, ControlArgs: []string{"--slots", "256", "--keys", "host:{key}.example.com,query:tenant", seal},
	})
	v := hostClient{t: t, https: cluster.FreeAddress(t), roots: x509.NewCertPool()}
	c.AddProxy("--https-listen", v.https, seal)
	c.AwaitProxy(0)
	v.http = c.ProxyAddrs[0]
	stead(t, c, "nodes", "wait")

	v.expect("GET", "http://shop.acme.com/kv/acme", "no_key")
	steadPrints(t, c, true, "shop.acme.com  acme  none", "domains", "add", "https://Shop.ACME.com./cart", "acme")
	v.expect("PUT", "http://SHOP.acme.com.:8080/kv/acme", " 201 ")
	v.expect("GET", "http://acme.example.com/kv/acme", "200 hello")
	v.expect("GET", "http://shop.acme.com/kv/acme?tenant=acme", "200 hello")
	v.expect("GET", "http://shop.acme.com/kv/evil?tenant=evil", "names another key")
	v.expect("GET", "http://shop.acme.com/.well-known/acme-challenge/token", " 404 ") // from the service
	v.expect("GET", "https://shop.acme.com/", "unrecognized name")
	steadPrints(t, c, false, "belongs to key acme", "domains", "add", "shop.acme.com", "evil")
	steadPrints(t, c, true, "the table of hosts names the key", "explain", "http://shop.acme.com/")

	bringCertificates(c, v)
	steadPrints(t, c, true, "shop.acme.com", "keys", "show", "acme")
	page := browser.Open(t, "http://"+c.APIs[0]+"/ui/#/keys/show?key=acme")
	page.Await("Hosts", "shop.acme.com", "expiring")
	pictures(t, page)("key-hosts")
	checkFaults(t, page)
	startWithoutMembers(c, v)

	stead(t, c, "keys", "delete", "acme", "--yes")
	v.expect("GET", "http://shop.acme.com/kv/acme", "no_key")
	stead(t, c, "domains", "add", "shop.acme.com", "other")
	stead(t, c, "keys", "delete", "other", "--yes") // which has only a host
	steadPrints(t, c, false, "is not listed", "domains", "remove", "shop.acme.com")
	stead(t, c, "domains", "remove", "*.EXAMPLE.com")
	v.expect("GET", "https://acme.example.com/", "unrecognized name")
}

func bringCertificates(c *cluster.Cluster, v hostClient) {
	t := v.t
	shop, key := authority.SelfSigned(t, time.Hour, "shop.acme.com", "www.acme.com")
	all, allKey := authority.SelfSigned(t, 1000*time.Hour, "*.example.com")
	v.roots.AppendCertsFromPEM(slices.Concat(shop, all))
	steadPrints(t, c, false, "valid only from", "domains", "add", "a.b", "--cert", secretFile(t, slices.Concat(authority.SelfSigned(t, -time.Hour, "a.b"))))
	stead(t, c, "domains", "add", "shop.acme.com", "--cert", secretFile(t, shop), "--cert-key", secretFile(t, key))
	steadPrints(t, c, true, "valid", "domains", "add", "*.example.com", "--cert", secretFile(t, slices.Concat(allKey, all)))
	v.expect("GET", "https://shop.acme.com/kv/acme", "HTTP/2.0 200 hello")
	v.expect("PUT", "http://shop.acme.com/kv/acme?a=b", "308 https://shop.acme.com/kv/acme?a=b")
	v.expect("GET", "http://acme.example.com:8080/", "308 https://acme.example.com:"+port(v.https)+"/")
	v.serverName = "other.example.com"
	v.expect("GET", "https://acme.example.com/kv/acme", "200 hello")
	v.expect("GET", "https://shop.acme.com/kv/acme", " 421 ")
	gateway := hostClient{t: t, https: cluster.FreeAddress(t), roots: v.roots, serverName: v.serverName}
	c.AddProxy("--https-listen", gateway.https, sealKeyFlag(t), "--trusted-proxies", "127.0.0.0/8")
	gateway.await("https://shop.acme.com/kv/acme", "200 hello")
	stead(t, c, "domains", "add", "www.acme.com", "acme", "--cert", secretFile(t, slices.Concat(shop, key)))
	v.serverName = "www.acme.com"
	v.expect("GET", "https://shop.acme.com/kv/acme", "HTTP/2.0 200 hello")
	stead(t, c, "domains", "remove", "www.acme.com")
	if found := diagnose(t, c); !found.says("warn", "domains", "the certificate of shop.acme.com is expiring") {
		t.Errorf("the doctor finds %+v", found)
	}

	saved, _ := os.ReadFile(filepath.Join(c.Dir("p1"), "hosts"))
	kept := fmt.Sprintf("%s %s", saved, must(t, "GET", "http://"+c.APIs[0]+"/v1/snapshot", nil).body)
	shown := c.Members[0].Output() + c.Proxies[0].Output() + stead(t, c, "domains", "-o", "json") + stead(t, c, "ring", "history")
	if strings.Contains(kept+shown, strings.Split(string(key), "\n")[1]) || strings.Count(kept, "sealed_key") != 4 || strings.Contains(shown, "sealed_key") {
		t.Error("a private key is in the open, or is not saved")
	}
}

// startWithoutMembers: a proxy serves its saved hosts. If their file is damaged, it does not guess.
func startWithoutMembers(c *cluster.Cluster, v hostClient) {
	c.Proxies[0].Stop()
	c.Members[0].Stop()
	c.Proxies[0].Start()
	v.await("https://shop.acme.com/kv/acme", "200 hello")
	c.Proxies[0].Stop()
	if err := os.Truncate(filepath.Join(c.Dir("p1"), "hosts"), 100); err != nil {
		v.t.Fatal(err)
	}
	c.Proxies[0].Start()
	v.await("http://shop.acme.com/kv/evil?tenant=evil", "no table of hosts")
	c.Members[0].Start()
	v.await("https://shop.acme.com/kv/acme", "200 hello")
	c.AwaitProxy(0)
}

// TestServiceDeletesAKeyWithHosts: the next customer with that name must not get them.
func TestServiceDeletesAKeyWithHosts(t *testing.T) {
	t.Parallel()
	c := startCallingCluster(t, false)
	c.expect("POST", "acme/", "hello", 200, "hello")
	stead(t, c.Cluster, "domains", "add", "shop.acme.com", "acme")
	stead(t, c.Cluster, "domains", "add", "other.test", "other")
	c.expect("DELETE", "signup/sidecar/keys/acme", "", 200, "deleted")
	if listed := stead(t, c.Cluster, "domains"); strings.Contains(listed, "acme") || !strings.Contains(listed, "other.test") {
		t.Errorf("these are left:\n%s", listed)
	}
}
