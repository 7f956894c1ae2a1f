//go:build e2e && linux

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/internal/tokens"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/routes"
	"github.com/stead-io/stead/tests/wait"
)

const apiHost = "api.hosting.test"

// tokenCluster has mutual TLS, as a cluster of stead setup does, and a sidecar with --per-key.
type tokenCluster struct {
	*releaseCluster
	token string
	// The ports, as a client without a certificate reaches them.
	members                     []tokenPort
	node, nodeAdmin, proxyAdmin tokenPort
	site, public, plain         tokenPort // of the proxy: a tenant's host, and apiHost with and without TLS
}

// tokenPort sends requests to one address, and shows no certificate.
type tokenPort struct {
	t    *testing.T
	base string
	via  *http.Transport
}

func newTokenPort(t *testing.T, base, address string, roots *x509.CertPool) tokenPort {
	via := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, InsecureSkipVerify: roots == nil}, ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	t.Cleanup(via.CloseIdleConnections)
	return tokenPort{t, base, via}
}

// send returns the status and the body, or 0 and the error. headers are names and values.
func (p tokenPort) send(token, request, body string, headers ...string) (status int, content string) {
	method, target, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(p.t.Context(), wait.Limit)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, p.base+target, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := p.via.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	got, _ := io.ReadAll(response.Body) // a part fails the comparison
	return response.StatusCode, string(got)
}

// expect wants a status, and texts in the body. A text after ! must not be there. Like a client, it repeats a request after 503.
func (p tokenPort) expect(token, request, body string, status int, texts ...string) {
	p.t.Helper()
	var got int
	var content string
	key := fmt.Sprint(time.Now().UnixNano())
	wait.For(p.t, "a response to "+request, func() bool {
		got, content = p.send(token, request, body, api.HeaderIdempotencyKey, key)
		return got != http.StatusServiceUnavailable
	})
	isWrong := func(text string) bool {
		text, isUnwanted := strings.CutPrefix(text, "!")
		return strings.Contains(content, text) == isUnwanted
	}
	if got != status || slices.ContainsFunc(texts, isWrong) {
		p.t.Errorf("%s at %s with %.100s: %d %s, want %d and %q", request, p.base, body, got, content, status, texts)
	}
}

func startTokenCluster(t *testing.T) *tokenCluster {
	seal, https, nodeAdmin := sealKeyFlag(t), cluster.FreeAddress(t), cluster.FreeAddress(t)
	options := cluster.Options{
		Members: 3, TLS: true, State: api.StateManaged,
		ControlArgs: append([]string{"--keys", "host:{key}.example.com", "--slots", "256", seal}, planAtOnce...),
	}
	c := &tokenCluster{releaseCluster: &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}}
	c.AddProxy("--https-listen", https, seal)
	c.addSidecar("--admin-listen", nodeAdmin)
	c.AwaitProxy(0)
	c.Settle()
	node, err := c.Client.Node(t.Context(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	private := func(address string) tokenPort { return newTokenPort(t, "https://"+address, address, nil) }
	for _, address := range c.APIs {
		c.members = append(c.members, private(address))
	}
	c.node, c.nodeAdmin, c.proxyAdmin = private(node.Address), private(nodeAdmin), private(c.AdminAddrs[0])
	c.site = newTokenPort(t, "http://t-acme.example.com", c.ProxyAddrs[0], nil)
	c.plain = newTokenPort(t, "http://"+apiHost, c.ProxyAddrs[0], nil)

	c.members[0].expect("", "GET /livez", "", 0) // a cluster without tokens still refuses the handshake
	created := steadCode[struct{ Token string }](t, c.Cluster, 0, strings.Fields("tokens create trials --role tenants --prefix t- --variable PLAN --program notes --expires 90d")...)
	c.token = created.Token
	for _, member := range c.members {
		wait.For(t, "a member to have the token", func() bool {
			status, _ := member.send("", "GET /livez", "")
			return status == http.StatusOK
		})
	}

	c.plain.expect(c.token, "GET /v1/whoami", "", http.StatusBadRequest, "no_key") // off by default
	certificate, key := authority.SelfSigned(t, 1000*time.Hour, apiHost)
	c.run("domains add "+apiHost+" --api --cert "+secretFile(t, slices.Concat(certificate, key)), "-> control API")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c.public = newTokenPort(t, "https://"+apiHost, https, roots)
	return c
}

// TestTokenOnEveryRoute uses all powers of a token with the role tenants, calls every other route with it, and revokes it.
func TestTokenOnEveryRoute(t *testing.T) {
	t.Parallel()
	all := routes.All(t, cluster.Root(t))
	c := startTokenCluster(t)
	c.run(firstRelease)
	c.run("keys create paid")
	c.run("domains add paid.test paid")
	newTokenPort(t, "http://paid.test", c.ProxyAddrs[0], nil).expect("", "GET /add/word", "", http.StatusOK)
	c.run("keys limit paid --rate 9/s")
	c.run("keys suspend paid")

	c.createTenant()
	c.readTenant()
	before := clusterStateOf(t, c.Cluster)
	for _, route := range all {
		c.callRoute(route)
	}
	c.refuseAtProxy()
	before.checkUnchanged(t, c.Cluster)
	c.changeTenant()
	c.run("ring history", "tenants trials", "tokens create trials")
	c.checkOnlyDigestIsKept()

	c.run("tokens list", "trials", "t-", "PLAN", "notes")
	c.run("tokens revoke trials")
	for _, port := range append(c.members, c.public) {
		port.expect(c.token, "GET /v1/keys?consistency=stale", "", http.StatusUnauthorized, "revoked")
	}
	c.run("domains remove " + apiHost)
	c.plain.expect(c.token, "GET /v1/whoami", "", http.StatusBadRequest, "no_key")
}

func (c *tokenCluster) createTenant() {
	f := func(body string, status int, texts ...string) {
		c.t.Helper()
		c.public.expect(c.token, "POST /v1/keys/create", body, status, texts...)
	}
	f(`{"key":"acme"}`, http.StatusForbidden)
	f(`{"key":"t-acme","program":"other"}`, http.StatusForbidden)
	f(`{"key":"t-acme","env":["WITNESS=/x"]}`, http.StatusForbidden)
	f(`{"key":"t-acme","hosts":["*.acme.test"]}`, http.StatusForbidden)
	for _, host := range []string{"paid.test", "paid.example.com", apiHost} {
		f(`{"key":"t-acme","hosts":["`+host+`"]}`, http.StatusConflict, "is not free")
	}
	f(`{"key":"t-acme","program":"notes","env":["PLAN=gold"],"hosts":["acme.test"]}`, http.StatusOK)
	c.site.expect("", "GET /add/word", "", http.StatusOK, "word|gold")
}

// readTenant reads through the proxy and each member. Two of these forward to the leader.
func (c *tokenCluster) readTenant() {
	c.run("keys show t-acme", "words", "PLAN")
	for _, port := range append(c.members, c.public) {
		f := func(target string, texts ...string) {
			c.t.Helper()
			port.expect(c.token, "GET /v1/"+target, "", http.StatusOK, append(texts, "!paid")...)
		}
		f("whoami", `"role":"tenants","name":"trials"`)
		f("keys", "t-acme")
		f("keys?prefix=t", "t-acme")
		f("keys/show?key=t-acme", `"awake":true`, `"program":"notes"`, "!words", "!PLAN", "!gold")
		f("keys/usage", "t-acme")
		f("keys/limits")
		f("keys/suspended")
		f("domains", "acme.test", "!"+apiHost)
		port.expect(c.token, "GET /v1/keys?prefix=p", "", http.StatusForbidden)
		port.expect(c.token, "GET /v1/keys/show?key=paid", "", http.StatusForbidden)
	}
	output, err := steadTry(c.t, c.Cluster, "keys", "--token-file", secretFile(c.t, []byte(c.token)))
	if err != nil || !strings.Contains(output, "t-acme") || strings.Contains(output, "paid") {
		c.t.Errorf("stead keys with the token: %v\n%s", err, output)
	}
}

var routeParameter = regexp.MustCompile(`\{[a-z]+\}`)

// callRoute calls a route where it is served, and at the public host.
func (c *tokenCluster) callRoute(route routes.Route) {
	request := route.Method + " " + routeParameter.ReplaceAllString(route.Path, "1")
	switch {
	case route.Access == routes.Allowed:
		for _, port := range append(c.members, c.public) {
			port.expect(tokens.SecretPrefix+strings.Repeat("0", 64), request, "{}", http.StatusUnauthorized)
			port.expect("", request, "{}", http.StatusUnauthorized)
		}
		return
	case route.Process == routes.Member && route.Access == routes.Refused:
		for _, member := range c.members {
			member.expect(c.token, request, "{}", http.StatusForbidden, "a token of the role tenants cannot use")
		}
	case route.Process == routes.Member:
		c.expectNoDifference(c.members[0], request)
	case route.Process == routes.Proxy:
		c.proxyAdmin.expect(c.token, request, "{}", 0)
	default:
		c.node.expect(c.token, request, "{}", 0)
		c.nodeAdmin.expect(c.token, request, "{}", 0)
		if !api.IsReservedPath(route.Path) { // behind a proxy, other paths are the program's own
			break
		}
		status := c.expectNoDifference(c.site, request+"?key=t-acme")
		if route.Access == routes.Refused && status < http.StatusBadRequest {
			c.t.Errorf("%s through the proxy: %d", request, status)
		}
	}
	c.public.expect(c.token, request, "", http.StatusNotFound, "serves only the routes")
}

func (c *tokenCluster) expectNoDifference(port tokenPort, request string) (status int) {
	status, content := port.send(c.token, request, "{}", api.HeaderActor, "ann")
	if without, _ := port.send("", request, "{}", api.HeaderActor, "ann"); status != without {
		c.t.Errorf("%s at %s: %d without the token, and with it %d %s", request, port.base, without, status, content)
	}
	return status
}

func (c *tokenCluster) refuseAtProxy() {
	c.plain.expect(c.token, "GET /v1/keys", "", http.StatusForbidden, "only HTTPS")
	if status, content := c.plain.send(c.token, "GET /v1/keys", "", "X-Forwarded-Proto", "https"); status != http.StatusForbidden {
		c.t.Errorf("a client that only claims HTTPS: %d %s", status, content)
	}
	c.public.expect("the-token-of-a-token-file", "GET /v1/keys", "", http.StatusUnauthorized, "stead tokens create")
	for _, target := range []string{"/v1/keys/../snapshot", "/v1/keys/", "//v1/keys", "/v1/%6Beys"} {
		c.public.expect(c.token, "GET "+target, "", http.StatusNotFound)
	}
	c.public.expect(c.token, "POST /v1/keys/suspend", strings.Repeat(" ", 128<<10+1), http.StatusRequestEntityTooLarge)
	for _, port := range append(c.members, c.public) {
		claimed := transport.Identity{Role: transport.RoleOperator, Name: "ann"}.String()
		if _, content := port.send(c.token, "GET /v1/whoami", "", api.HeaderCaller, claimed); strings.Contains(content, "ann") {
			c.t.Errorf("%s believes a client: %s", port.base, content)
		}
	}
}

func (c *tokenCluster) changeTenant() {
	ports := append(c.members, c.public)
	f := func(path, body string, status int, texts ...string) {
		c.t.Helper()
		ports[0].expect(c.token, "POST /v1/"+path, body, status, texts...)
		ports = append(ports[1:], ports[0])
	}
	for _, path := range []string{"keys/suspend", "keys/resume", "keys/limits", "keys/delete", "domains/add"} {
		f(path, `{"key":"paid"}`, http.StatusForbidden)
	}
	f("domains/add", `{"host":"paid.test","key":"t-acme"}`, http.StatusConflict, "!key paid")
	f("domains/remove", `{"host":"paid.test"}`, http.StatusNotFound)
	f("domains/remove", `{"host":"`+apiHost+`"}`, http.StatusNotFound)
	f("domains/add", `{"host":"www.acme.test","key":"t-acme","redirect":"acme.test"}`, http.StatusOK)
	f("domains/remove", `{"host":"www.acme.test"}`, http.StatusOK)
	f("keys/limits", `{"key":"t-acme","rate":"77/s"}`, http.StatusOK)
	c.public.expect(c.token, "GET /v1/keys/limits", "", http.StatusOK, "77/s")
	f("keys/suspend", `{"key":"t-acme","reason":"late"}`, http.StatusOK)
	c.public.expect(c.token, "GET /v1/keys/suspended", "", http.StatusOK, "t-acme", "late")
	f("keys/resume", `{"key":"t-acme"}`, http.StatusOK)
	c.public.expect(c.token, "GET /v1/keys/suspended", "", http.StatusOK, "!t-acme")
	f("keys/delete", `{"key":"t-acme"}`, http.StatusOK)
	c.public.expect(c.token, "GET /v1/keys", "", http.StatusOK, "!t-acme")
	c.run("keys show paid", "paid.test", "9/s", "suspended")
}

func (c *tokenCluster) checkOnlyDigestIsKept() {
	var kept []byte
	err := filepath.WalkDir(c.MemberDir(0), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil // a temporary file may be gone
		}
		content, _ := os.ReadFile(path) // the same
		kept = append(kept, content...)
		return nil
	})
	for _, process := range slices.Concat(c.Members, c.Proxies) {
		kept = append(kept, process.Output()...)
	}
	hasSecret := strings.Contains(string(kept), strings.TrimPrefix(c.token, tokens.SecretPrefix))
	hasDigest := strings.Contains(string(kept), tokens.Digest(c.token))
	if err != nil || hasSecret || !hasDigest {
		c.t.Errorf("files and logs have the secret: %v, the digest: %v; %v", hasSecret, hasDigest, err)
	}
}
