//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// commandMax only ends a command that hangs. A restore can take minutes on a busy machine.
const commandMax = 5 * time.Minute

// expectStead runs a command line with variables, and checks its exit code and parts of all that it prints.
func expectStead(t *testing.T, variables []string, line string, code int, parts ...string) string {
	t.Helper()
	binary := cluster.Binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), commandMax)
	defer cancel()
	command := exec.CommandContext(ctx, binary, strings.Fields(line)...)
	command.Env = append(os.Environ(), variables...)
	output, _ := command.CombinedOutput() // the exit code says the same
	if got := command.ProcessState.ExitCode(); got != code {
		t.Fatalf("stead %s: exit code %d, want %d\n%s", line, got, code, output)
	}
	for _, part := range parts {
		if !strings.Contains(string(output), part) {
			t.Errorf("stead %s lacks %q:\n%s", line, part, output)
		}
	}
	return string(output)
}

// serverSaying returns the address of a server that responds with a text.
func serverSaying(t *testing.T, text string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// awaitText waits until a proxy responds to a request with a text.
func awaitText(t *testing.T, url, text string) {
	t.Helper()
	wait.For(t, url+" to say "+text, func() bool {
		got, err := try(t.Context(), "GET", url, nil)
		return err == nil && strings.Contains(string(got.body), text)
	})
}

// TestLifeOfService: an operator adds a service, gives it servers in three ways, changes its routes, and removes it.
func TestLifeOfService(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: []string{"--no-key", "any", "--plan-delay", "100ms"}})
	first, proxy := c.Environment(), "http://"+c.ProxyAddrs[0]
	c.Static("web1", serverSaying(t, "first"))
	awaitText(t, proxy+"/assets/app.js", "first")

	expectStead(t, first, "services add assets --route /assets --stateless", 0, "added  assets  /assets", "/services/assets/v1/nodes")
	added := c.Service("assets")
	assets := added.Environment()
	registration := fmt.Appendf(nil, `{"id":"web1","address":%q,"lease":"none"}`, serverSaying(t, "assets"))
	if got := must(t, "POST", "http://"+c.APIs[0]+"/services/assets/v1/nodes", registration); got.status/100 != 2 {
		t.Fatalf("registration: %d %s", got.status, got.body)
	}
	awaitText(t, proxy+"/assets/app.js", "assets")
	awaitText(t, proxy+"/assets2", "first")

	servers := filepath.Join(t.TempDir(), "servers.txt")
	if err := os.WriteFile(servers, []byte(serverSaying(t, "synced")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expectStead(t, assets, "nodes sync --file "+servers, 0, "using the service assets", "added ")
	awaitText(t, proxy+"/assets/app.js", "synced")
	sidecar := added.RunNode(t, "s1", cluster.Binary(t), "sidecar", "--service", "assets", "--id", "s1", "--control", c.APIs[0],
		"--listen", cluster.FreeAddress(t), "--upstream", serverSaying(t, "behind a sidecar"))
	awaitText(t, proxy+"/assets/app.js", "behind a sidecar")

	expectStead(t, first, "services", 0, "default  none       1 ", "assets   stateless  3 ")
	expectStead(t, assets, "cluster", 0, "assets (stateless)", "/assets", "other services")
	expectStead(t, first, "explain /assets/app.js", 0, "service  assets", "route    /assets")
	expectStead(t, first, "top", 0, "\nassets ")
	expectStead(t, first, "cluster set --service assets routes=/static", 0, "using the service assets")
	if got := must(t, "GET", proxy+"/assets/app.js", nil); string(got.body) != "first" {
		t.Errorf("a former route gets %d %s", got.status, got.body)
	}
	expectStead(t, first, "nodes drain --service assets n9", 1, "stead nodes --service assets")
	expectStead(t, first, "node --service blog --id n1 --listen "+cluster.FreeAddress(t)+" --data-dir "+t.TempDir(), 78, "service_unknown")
	expectStead(t, first, "doctor --service blog", 1, "service_unknown")

	expectStead(t, first, "services remove assets", 1, "node")
	sidecar.Stop()
	for _, node := range steadCode[api.NodeList](t, added, 0, "nodes").Nodes {
		expectStead(t, assets, "nodes remove --force "+string(node.ID), 0)
	}
	expectStead(t, first, "services remove assets", 0, "removed  assets  /static", "stead services free assets")
	if got := must(t, "GET", proxy+"/static/app.js", nil); got.status != http.StatusNotFound {
		t.Errorf("a removed service's route gets %d %s", got.status, got.body)
	}
	expectStead(t, first, "services free assets", 0, "freed  assets")
	if got := must(t, "GET", proxy+"/static/app.js", nil); string(got.body) != "first" {
		t.Errorf("a freed route gets %d %s", got.status, got.body)
	}
}

// hostedValues are the values of the key-value service behind a host.
type hostedValues struct {
	t           *testing.T
	proxy, host string
}

const hostedKeys = 20

func (v hostedValues) write(value string) {
	v.t.Helper()
	for i := range hostedKeys {
		if got := must(v.t, "PUT", kvURL(v.proxy, keyNumber(i)), []byte(value), "Host", v.host); got.status/100 != 2 {
			v.t.Fatalf("%s: write of key %d: %d %s", v.host, i, got.status, got.body)
		}
	}
}

func (v hostedValues) check(want string) {
	v.t.Helper()
	for i := range hostedKeys {
		if got := must(v.t, "GET", kvURL(v.proxy, keyNumber(i)), nil, "Host", v.host); string(got.body) != want {
			v.t.Fatalf("%s: key %d is %d %s, want %s", v.host, i, got.status, got.body, want)
		}
	}
}

// addStore adds a service with two key-value nodes, at the host NAME.example.
func addStore(t *testing.T, c *cluster.Cluster, name string) (*cluster.Cluster, hostedValues) {
	added := c.AddService(api.ServiceAdd{Name: name, Routes: []string{name + ".example"}, SlotBits: api.SlotBitsMin}, 2)
	return added, hostedValues{t, c.ProxyAddrs[0], name + ".example"}
}

// TestBackupOfService: in a cluster with TLS, two services have nodes with the same ids. One is restored while the other serves.
func TestBackupOfService(t *testing.T) {
	t.Parallel()
	options := managedOptions(2, 2, 256)
	options.Members, options.Proxies, options.TLS = 1, 1, true
	c := cluster.Start(t, options)
	blog, ofBlog := addStore(t, c, "blog")
	ofFirst := hostedValues{t, c.ProxyAddrs[0], "shop.example"}
	ofFirst.write("shop")
	ofBlog.write("saved")
	blogBackup, firstBackup := t.TempDir(), t.TempDir()
	expectStead(t, blog.Environment(), "backup --out "+blogBackup, 0)
	expectStead(t, c.Environment(), "backup --out "+firstBackup, 0)
	if saved := steadCode[api.SnapshotInfo](t, c, 0, "snapshot", "inspect", filepath.Join(firstBackup, "snapshot")); len(saved.Added) > 0 {
		t.Errorf("the backup of the first service has %+v", saved.Added)
	}
	ofBlog.write("later")
	checkDirectClient(t, c, "blog", "later")
	checkDirectClient(t, c, "", "shop")

	expectStead(t, c.Environment(), "restore --yes --replace "+blogBackup, 1, "add --service blog")
	expectStead(t, blog.Environment(), "restore --yes --replace "+firstBackup, 1, `not of "blog"`, "nothing was changed")
	clients := startSteadyLoad(t, c, sendWithRetry, [][]byte{[]byte("a"), []byte("b")}, 20*time.Millisecond)
	expectStead(t, blog.Environment(), "restore --yes --replace "+blogBackup, 0, "using the service blog")
	clients.end()
	clients.checkNoFailures(t, 2)
	ofBlog.check("saved")
	ofFirst.check("shop")

	expectStead(t, c.Environment(), "doctor", 1, "there is only one member", "blog: ring", "default: nodes")
	blog.Nodes[0].Kill()
	blog.Settle()
	if report := expectStead(t, c.Environment(), "doctor", 1, "n1 is down", "--service blog"); strings.Count(report, "only one member") != 1 {
		t.Errorf("the finding about the members is not there once:\n%s", report)
	}
}

// checkDirectClient reads a value of a service without a proxy.
func checkDirectClient(t *testing.T, c *cluster.Cluster, service, want string) {
	t.Helper()
	direct, err := client.NewTransport(client.TransportConfig{Members: c.APIs, Service: service, Security: c.Security(transport.RoleClient, "app")})
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	response, err := (&http.Client{Transport: direct}).Get(kvURL("any", keyNumber(0)))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got, _ := io.ReadAll(response.Body); string(got) != want {
		t.Errorf("service %q: a direct client gets %d %s, want %s", service, response.StatusCode, got, want)
	}
}

// TestBackupIntoNewService: the backup of a lost cluster becomes an added service with another name, beside an empty first one.
func TestBackupIntoNewService(t *testing.T) {
	t.Parallel()
	options := managedOptions(2, 2, 256)
	options.Members, options.Proxies = 1, 1
	lost, backup := cluster.Start(t, options), t.TempDir()
	hostedValues{t, lost.ProxyAddrs[0], "any"}.write("saved")
	stead(t, lost, "backup", "--out", backup)

	options.Nodes = 0
	c := cluster.Start(t, options)
	blog, ofBlog := addStore(t, c, "blog")
	expectStead(t, blog.Environment(), "restore --yes "+backup, 1, "--new-cluster")
	expectStead(t, blog.Environment(), "restore --yes --new-cluster "+backup, 0)
	expectStead(t, blog.Environment(), "restore --yes "+backup, 1, "has state already") // the backup now fits, although the service has kept its name
	blog.Settle()
	ofBlog.check("saved")
	report := steadCode[struct {
		Findings []struct{ Level, Service, Do string }
	}](t, c, 1, "doctor")
	for _, finding := range report.Findings {
		if finding.Service == "default" && (finding.Level != "ok" || finding.Do != "") {
			t.Errorf("the empty first service has the finding %+v", finding)
		}
	}
}

// TestDevWithServices: stead dev takes a service and a user's node for it, and has both again after a restart.
func TestDevWithServices(t *testing.T) {
	t.Parallel()
	dir, nodeDir, server := t.TempDir(), t.TempDir(), serverSaying(t, "assets")
	for start := range 2 {
		dev(t, func(stdout *bufio.Reader, _ string) {
			summary := readSummary(t, stdout)
			variables, proxy := []string{"STEAD_CONTROL=" + summary.Control[0].API}, summary.Proxies[0].URL
			if start == 0 {
				expectStead(t, variables, "services add assets --route /assets --stateless", 0)
			}
			sidecar := cluster.Run(t, "n1", cluster.Binary(t), "sidecar", "--service", "assets", "--id", "n1", "--control", summary.Control[0].API,
				"--listen", cluster.FreeAddress(t), "--data-dir", nodeDir, "--upstream", server)
			awaitText(t, proxy+"/assets/app.js", "assets")
			if got := must(t, "PUT", proxy+"/kv/a", []byte("b")); got.status/100 != 2 {
				t.Errorf("the first service responds with %d %s", got.status, got.body)
			}
			sidecar.Stop()
		}, "-o", "json", "--data-dir", dir, "--members", "1", "--proxies", "1", "--nodes", "1")
	}
}

// TestNodesOutliveTheirMembers: the members of an added service's nodes are replaced by empty ones. The nodes wait, and serve after the restore.
func TestNodesOutliveTheirMembers(t *testing.T) {
	t.Parallel()
	options := managedOptions(2, 0, 256)
	options.Members, options.Proxies = 1, 1
	c := cluster.Start(t, options)
	blog, ofBlog := addStore(t, c, "blog")
	ofBlog.write("kept")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	stead(t, c, "snapshot", "save", snapshot)
	c.Members[0].Stop()
	if err := os.RemoveAll(c.MemberDir(0)); err != nil {
		t.Fatal(err)
	}
	c.Members[0].Start()
	for _, node := range blog.Nodes {
		wait.For(t, node.Name+" to meet the empty member", func() bool {
			return strings.Contains(node.Output(), "service_unknown") || strings.Contains(node.Output(), "another cluster")
		})
	}
	ofBlog.check("kept")
	stead(t, c, "snapshot", "restore", snapshot, "--yes")
	blog.Settle()
	ofBlog.check("kept")
	ofBlog.write("new")
}
