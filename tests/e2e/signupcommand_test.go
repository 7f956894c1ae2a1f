//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestKeysCreateSignsUp creates tenants as an operator, and with a token and no certificate.
func TestKeysCreateSignsUp(t *testing.T) {
	t.Parallel()
	c := startSignUps(t, cluster.Options{TLS: true}, 1)
	c.run(firstRelease)
	tenant := func(name string) string {
		return "keys create " + name + " --program notes --env PLAN=plan-of-" + name + " --rate 77/s --host " + name + ".test"
	}
	c.run(tenant("acme"), "created  acme  acme.localhost acme.test")
	c.refuses(tenant("acme"), "key_exists")
	c.refuses("keys create thief --rate 1/h --host acme.test", "host_taken")

	token := strings.TrimSpace(stead(t, c.Cluster, "tokens", "create", "form", "--role", "tenants", "--prefix", "b", "--program", "notes", "--variable", "PLAN"))
	withToken := func(line string, code int, text string) {
		t.Helper()
		command := exec.Command(cluster.Binary(t), append(strings.Fields(line), "--control", c.APIs[0], "--tls-ca", c.Files(transport.RoleNode, "n1").CA)...)
		command.Env = append(os.Environ(), "STEAD_TOKEN="+token)
		output, _ := command.CombinedOutput() // the exit code is compared
		if got := command.ProcessState.ExitCode(); got != code || !strings.Contains(string(output), text) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, got, code, text, output)
		}
	}
	withToken(tenant("bob")+" --idempotency-key order-1", 0, "bob.localhost bob.test")
	withToken(tenant("bob")+" --idempotency-key order-1", 0, "bob.localhost bob.test")
	withToken("keys create carol", 1, "cannot use keys that do not begin with b")
	withToken("keys create ben --env LD_PRELOAD=x", 1, "cannot set the variable LD_PRELOAD")
	c.wantTenants("acme", "bob")
	wait.NoError(t, func() error { return c.checkServes("acme") })
	wait.NoError(t, func() error { return c.checkServes("bob") })
	withToken("keys create ben bea", 0, "bea.localhost")

	c.run("keys create Upper --program notes --release 1", "warning: no key rule", "created  Upper")
}

// TestLinkOpensTheSite follows the console's link while a key's hosts get certificates.
func TestLinkOpensTheSite(t *testing.T) {
	t.Parallel()
	seal, roots := sealKeyFlag(t), x509.NewCertPool()
	certify := func(host string) (certificate, key string) {
		certificatePEM, keyPEM := authority.SelfSigned(t, 90*24*time.Hour, host)
		roots.AppendCertsFromPEM(certificatePEM)
		return secretFile(t, certificatePEM), secretFile(t, keyPEM)
	}
	options := cluster.Options{Members: 1, State: api.StateManaged, ControlArgs: append([]string{"--keys", "host:{key}.sites.test", "--slots", "256", seal}, planAtOnce...)}
	c := &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}
	c.addSidecar()
	https := cluster.FreeAddress(t)
	certificate, key := certify("vip.sites.test")
	c.AddProxy("--https-listen", https, seal, "--client-tls-cert", certificate, "--client-tls-key", key)
	c.Settle()
	c.run("keys create acme vip")

	f := func(key, want string) {
		t.Helper()
		if got := c.conditions(key)[0].Site; got != want {
			t.Fatalf("the link of %s is %s, want %s", key, got, want)
		}
		openLink(t, want, roots)
	}
	f("acme", "http://acme.sites.test:"+port(c.ProxyAddrs[0])+"/")
	f("vip", "https://vip.sites.test:"+port(https)+"/")
	c.run("domains add acme.test acme")
	f("acme", "http://acme.test:"+port(c.ProxyAddrs[0])+"/")
	certificate, key = certify("*.sites.test")
	c.run("domains add *.sites.test --cert " + certificate + " --cert-key " + key)
	f("acme", "https://acme.sites.test:"+port(https)+"/")
	certificate, key = certify("acme.test")
	c.run("domains add acme.test acme --cert " + certificate + " --cert-key " + key)
	f("acme", "https://acme.test:"+port(https)+"/")
}

// openLink expects the page of a key's program. Every name leads to this machine.
func openLink(t *testing.T, link string, roots *x509.CertPool) {
	t.Helper()
	visitor := &http.Client{Timeout: wait.Limit, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port(address))
		},
	}}
	defer visitor.CloseIdleConnections()
	response, err := visitor.Get(link)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %d %s", link, response.StatusCode, body)
	}
}
