//go:build e2e && linux

package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// firstRelease deploys testdata/versioned as the program notes.
const firstRelease = "deploy notes --dir testdata/versioned --env SECRET={secret} -- /usr/bin/python3 -S {release}/versioned.py {port}"

// releaseCluster has sidecars that take releases. Their own command is testdata/versioned too, as release 0.
type releaseCluster struct {
	*cluster.Cluster
	t        *testing.T
	options  cluster.Options
	sidecars []*cluster.Process
	archived func() string // returns all that the archive has
}

// withoutIsolation is for tests whose programs must have no sandbox, or share files with the test.
var withoutIsolation = cluster.Options{NodeArgs: []string{"--no-isolation"}}

func startReleases(t *testing.T, options cluster.Options, nodes int) *releaseCluster {
	options.Members, options.Proxies, options.State, options.Replicas = max(options.Members, 1), 1, api.StateManaged, min(nodes, 2)
	options.ControlArgs = append([]string{"--keys", "path:/{key}/", "--slots", "256"}, planAtOnce...)
	c := &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}
	for range nodes {
		c.addSidecar()
	}
	c.Settle()
	return c
}

func (c *releaseCluster) addSidecar(flags ...string) *cluster.Process {
	id := fmt.Sprint("n", len(c.sidecars)+1)
	if c.options.TLS {
		files := c.Files(transport.RoleNode, id)
		flags = append(flags, "--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key)
	}
	sidecar := c.RunNode(c.t, id, cmp.Or(c.options.Binary, cluster.Binary(c.t)), slices.Concat([]string{
		"sidecar", "--id", id, "--listen", cluster.FreeAddress(c.t), "--control", strings.Join(c.APIs, ","), "--data-dir", c.Dir(id),
		"--per-key", "--allow-deploy", "--allow-exec", "--idle", "10m",
	}, c.options.NodeArgs, flags, []string{"--", "/usr/bin/python3", "-S", "testdata/versioned/versioned.py", "{port}"})...)
	c.sidecars = append(c.sidecars, sidecar)
	return sidecar
}

// run expects a command to succeed, and refuses expects it to fail, with texts in its output.
func (c *releaseCluster) run(command string, texts ...string) string {
	c.t.Helper()
	return exits(c.t, c.Cluster, 0, command, texts...)
}

func (c *releaseCluster) refuses(command string, texts ...string) {
	c.t.Helper()
	exits(c.t, c.Cluster, 1, command, texts...)
}

func (c *releaseCluster) url(path string) string { return "http://" + c.ProxyAddrs[0] + "/" + path }

// want expects a response that begins as RELEASE|SCHEMA|WORDS|PLAN|SECRET says, and returns the secret.
func (c *releaseCluster) want(path, beginning string) (secret string) {
	c.t.Helper()
	got := must(c.t, http.MethodPost, c.url(path), nil)
	if got.status != http.StatusOK || !strings.HasPrefix(string(got.body), beginning) {
		c.t.Fatalf("%s: %d %s, want %s", path, got.status, got.body, beginning)
	}
	return strings.Split(string(got.body), "|")[4]
}

// releaseRow is a row of stead programs.
type releaseRow struct {
	Release api.Release
	releasecall.Count
	releasecall.Traffic
}

func (c *releaseCluster) newest() releaseRow {
	c.t.Helper()
	return steadCode[struct{ Releases []releaseRow }](c.t, c.Cluster, 0, "programs").Releases[0]
}

// awaitProcess waits until a key is as wanted, without sending it a request.
func (c *releaseCluster) awaitProcess(key string, isWanted func(api.KeyDetail) bool) (detail api.KeyDetail) {
	c.t.Helper()
	wait.For(c.t, "the process of "+key, func() bool {
		detail, _ = c.Client.Key(c.t.Context(), []byte(key))
		return detail.Process != nil && isWanted(detail)
	})
	return detail
}

func isAwake(detail api.KeyDetail) bool { return detail.Process.Awake }
