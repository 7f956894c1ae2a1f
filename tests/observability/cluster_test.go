// Package observability checks what people watch a cluster with: it generates docs/reference/metrics.md from running processes,
// and checks that dashboard and alert rules only use metrics that exist.
package observability

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/dataplane"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/nodesvc/kv"
	"github.com/stead-io/stead/nodesvc/sidecar"
	"github.com/stead-io/stead/tests/wait"
)

// process is a process of a cluster, with its metrics after some requests.
type process struct {
	name, where string
	metrics     []metric
}

// metric is one metric with its labels.
type metric struct {
	name, kind, help string
	labels           []string
}

// closer is implemented by every process.
type closer interface{ Close(context.Context) error }

// own closes a process at the end of the test.
func own[P closer](t *testing.T, running P, err error) P {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := running.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return running
}

// clientCertificate returns the certificate of a proxy, which members, proxies and nodes all accept.
func clientCertificate(t *testing.T, ca authority.Authority) tls.Certificate {
	t.Helper()
	files := ca.Files(transport.RoleProxy, "asks")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// scraped has the processes of the first cluster: tests only read their metrics.
var scraped []process

// processes returns one process of each kind.
func processes(t *testing.T) []process {
	t.Helper()
	if scraped == nil {
		scraped = startCluster(t)
	}
	return scraped
}

// startCluster starts one process of each kind, sends requests, and reads the metrics.
func startCluster(t *testing.T) []process {
	t.Helper()
	ca := authority.New(t)
	as := clientCertificate(t, ca)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	logger := slog.New(slog.DiscardHandler)
	control := controlplane.NewConfig()
	control.Listen, control.RaftListen, control.DataDir = "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
	control.PlanDelay, control.Logger = time.Millisecond, logger
	control.DNS.Listen, control.Security = "127.0.0.1:0", ca.Security(transport.RoleMember, control.Name)
	control.Webhooks, control.WebhookKey = []string{receiver.URL}, []byte(strings.Repeat("k", 32))
	control.SealKey = make([]byte, 32)
	member := startMembers(t, ca, control)
	await(t, as, member.APIAddr(), "/readyz")
	lookUp(t, member.DNSAddr(), control.DNS.Zone)

	node := kv.NewConfig()
	node.Listen, node.Store, node.Logger = "127.0.0.1:0", kv.StoreMemory, logger
	node.Node.ID, node.Node.Control, node.Node.OnDown = "n1", []string{member.APIAddr()}, api.OnDownReset
	node.Node.Security = ca.Security(transport.RoleNode, "n1")
	store, err := kv.Open(node)
	own(t, store, err)
	await(t, as, store.Addr(), "/readyz")

	admitSidecars(t, ca, member.APIAddr())
	upstream := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(upstream.Close)
	sidecarConfig := sidecar.NewConfig()
	sidecarConfig.Listen, sidecarConfig.AdminListen, sidecarConfig.Logger = "127.0.0.1:0", "127.0.0.1:0", logger
	sidecarConfig.Upstream = strings.TrimPrefix(upstream.URL, "http://")
	sidecarConfig.Node.ID, sidecarConfig.Node.Control, sidecarConfig.Node.OnDown = "n2", []string{member.APIAddr()}, api.OnDownReset
	sidecarConfig.Node.Security = ca.Security(transport.RoleNode, "n2")
	running, err := sidecar.Open(sidecarConfig)
	own(t, running, err)
	await(t, as, running.AdminAddr(), "/readyz")

	proxyConfig := dataplane.NewConfig()
	proxyConfig.Listen, proxyConfig.AdminListen, proxyConfig.Control, proxyConfig.Logger = "127.0.0.1:0", "127.0.0.1:0", []string{member.APIAddr()}, logger
	proxyConfig.ID, proxyConfig.Security = "p1", ca.Security(transport.RoleProxy, "p1")
	proxyConfig.SealKey = control.SealKey
	files := ca.Files(transport.RoleProxy, "p1")
	if proxyConfig.SecurityClients.Certificate, err = transport.LoadCertificate(files.Cert, files.Key, logger); err != nil {
		t.Fatal(err)
	}
	proxy, err := dataplane.Open(proxyConfig)
	own(t, proxy, err)
	await(t, as, proxy.AdminAddr(), "/readyz")
	await(t, as, member.APIAddr(), "/v1/nodes")
	get(t, as, store.Addr(), "/kv/some-key")
	addExpiringHost(t, ca, member.APIAddr())
	reportFloatingAddress(t, ca, member.APIAddr())
	loseNode(t, ca, member.APIAddr())
	awaitMetric(t, as, member.APIAddr(), `stead_problem{id="p2"`)
	awaitMetric(t, as, member.APIAddr(), "stead_slots_stranded{")

	return []process{
		{"Member", "`/metrics` of the control API, port 7400", scrape(t, as, member.APIAddr())},
		{"Proxy", "`/metrics` of the admin port, 8081", scrape(t, as, proxy.AdminAddr())},
		{"Key-value node", "`/metrics` of the node's port, 7500", scrape(t, as, store.Addr())},
		{"Sidecar", "`/metrics` of the port set with `--admin-listen`", scrape(t, as, running.AdminAddr())},
	}
}

// startMembers starts two members that found a cluster, and returns the leader.
func startMembers(t *testing.T, ca authority.Authority, config controlplane.Config) *controlplane.Member {
	t.Helper()
	var members []*controlplane.Member
	config.Expect, config.MemberRoundTrip = 2, 300*time.Millisecond // the leader stays through a pause of less than 3 s
	for i := range config.Expect {
		config.Name, config.DataDir = fmt.Sprint("c", i+1), t.TempDir()
		config.Security = ca.Security(transport.RoleMember, config.Name)
		member, err := controlplane.Open(config)
		members = append(members, own(t, member, err))
		config.Join = []string{member.APIAddr()}
	}
	var leader int
	wait.For(t, "a leader", func() bool {
		leader = slices.IndexFunc(members, (*controlplane.Member).IsLeader)
		return leader >= 0
	})
	return members[leader]
}

// admitSidecars changes the cluster's kind of service, after the node of the key-value store has registered.
func admitSidecars(t *testing.T, ca authority.Authority, member string) {
	t.Helper()
	control, err := client.New(client.Config{Members: []string{member}, Security: ca.Security(transport.RoleOperator, "ann")})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	wait.NoError(t, func() error {
		_, err := control.Node(t.Context(), "n1")
		return err
	})
	kind := api.KindPlain
	if _, err := control.SetCluster(t.Context(), api.SettingsPatch{Kind: &kind, Force: true}); err != nil {
		t.Fatal(err)
	}
}

func addExpiringHost(t *testing.T, ca authority.Authority, member string) {
	t.Helper()
	control, err := client.New(client.Config{Members: []string{member}, Security: ca.Security(transport.RoleOperator, "ann")})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	certificate, key := authority.SelfSigned(t, time.Hour, "a.test")
	wait.NoError(t, func() error {
		_, err := control.AddDomain(t.Context(), api.DomainAdd{Host: "a.test", Certificate: string(certificate), PrivateKey: string(key)})
		return err
	})
}

// loseNode registers a node that gets slots, and then stops with them.
func loseNode(t *testing.T, ca authority.Authority, member string) {
	t.Helper()
	control, err := client.New(client.Config{Members: []string{member}, Security: ca.Security(transport.RoleNode, "n3")})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	registered, err := control.Register(t.Context(), api.Registration{ID: "n3", Address: "127.0.0.1:1", TTL: api.Duration(time.Minute)})
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the node's slots", func() bool {
		node, err := control.Node(t.Context(), "n3")
		if err != nil {
			t.Fatal(err)
		}
		return node.Slots > 0
	})
	wait.NoError(t, func() error { // a beat has a short time limit
		_, err := control.Beat(t.Context(), "n3", api.Beat{Session: registered.Session, Leaving: true})
		return err
	})
}

// awaitMetric waits until a member exports a series that begins with a text.
func awaitMetric(t *testing.T, as tls.Certificate, member, series string) {
	t.Helper()
	wait.For(t, series, func() bool {
		_, body := get(t, as, member, "/metrics")
		return strings.Contains(body, "\n"+series)
	})
}

// reportFloatingAddress sends the beat of a proxy with a floating address. A real one would need an interface and root.
func reportFloatingAddress(t *testing.T, ca authority.Authority, member string) {
	t.Helper()
	control, err := client.New(client.Config{Members: []string{member}, Security: ca.Security(transport.RoleProxy, "p2")})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	beat := api.ProxyBeat{Address: "127.0.0.1:1", FloatingAddresses: []string{"10.0.0.100"}}
	wait.NoError(t, func() error { // a beat has a short time limit, so proxies repeat it, too
		_, err := control.ProxyBeat(t.Context(), "p2", beat)
		return err
	})
}

// lookUp sends a query to a member's DNS server.
func lookUp(t *testing.T, server, zone string) {
	t.Helper()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, server)
	}}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	_, _ = resolver.LookupHost(ctx, zone) // the zone may still be empty
}

// await sends GET requests until the response is 200.
func await(t *testing.T, as tls.Certificate, address, path string) {
	t.Helper()
	wait.For(t, path+" of "+address, func() bool {
		status, _ := get(t, as, address, path)
		return status == http.StatusOK
	})
}

func get(t *testing.T, as tls.Certificate, address, path string) (status int, body string) {
	t.Helper()
	config := &tls.Config{Certificates: []tls.Certificate{as}, InsecureSkipVerify: true} // any server is accepted
	client := http.Client{Timeout: wait.Limit, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	response, err := client.Get("https://" + address + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

var labelName = regexp.MustCompile(`([a-z_]+)="`)

// scrape reads the metrics of a process, in the order of their names.
func scrape(t *testing.T, as tls.Certificate, address string) []metric {
	t.Helper()
	status, body := get(t, as, address, "/metrics")
	if status != http.StatusOK {
		t.Fatalf("%s: status %d for /metrics", address, status)
	}
	var found []metric
	for lines := bufio.NewScanner(strings.NewReader(body)); lines.Scan(); {
		fields := strings.SplitN(lines.Text(), " ", 4)
		switch {
		case strings.HasPrefix(lines.Text(), "# HELP "):
			found = append(found, metric{name: fields[2], help: fields[3]})
		case strings.HasPrefix(lines.Text(), "# TYPE "):
			found[len(found)-1].kind = fields[3]
		default:
			last := &found[len(found)-1]
			for _, label := range labelName.FindAllStringSubmatch(lines.Text(), -1) {
				if label[1] != "le" && !slices.Contains(last.labels, label[1]) {
					last.labels = append(last.labels, label[1])
				}
			}
		}
	}
	return found
}
