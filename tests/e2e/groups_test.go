//go:build e2e && linux

package e2e

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const acmeGroup = "group-02-of-10"

// groupedMode returns the flags and the command of a new sidecar.
type groupedMode func(*testing.T) []string

func groupedPrograms(*testing.T) []string {
	return []string{"--per-key", "--", "python3", "../../examples/kv-python/app.py", "{port}", "{data}"}
}

func groupedSQLite(t *testing.T) []string {
	address, dir := cluster.FreeAddress(t), t.TempDir()
	return []string{"--upstream", address, "--sqlite", dir + "/{key}.db", "--", "python3", "testdata/grouped.py", port(address), dir}
}

func TestGroupsOfPrograms(t *testing.T) { checkGroups(t, groupedPrograms, "--directories", "{key}/") }

func TestGroupsOfSQLite(t *testing.T) { checkGroups(t, groupedSQLite, "--sqlite", "{key}.db") }

// checkGroups follows the key acme through the commands, a backup and an export.
func checkGroups(t *testing.T, mode groupedMode, exportFlag, pattern string) {
	t.Parallel()
	c := startGrouped(t, 1, mode, "--groups", "10")
	if listed := stead(t, c, "keys"); strings.Count(listed, "-of-10") != 10 {
		t.Errorf("a new cluster has the keys\n%s", listed)
	}
	steadPrints(t, c, true, acmeGroup, "keys", "show", acmeGroup)
	expectValue(t, c, http.MethodPut, "acme", "one")
	for _, command := range []string{"ring locate acme", "ring blame acme -o json", "explain GET /kv/acme", "keys sql --all SELECT(1)"} {
		steadPrints(t, c, true, acmeGroup, strings.Fields(command)...)
	}
	checkKeyOfGroupIsRefused(t, c)
	stead(t, c, "keys", "each", "PUT", "/kv/{key}")
	expectValue(t, c, http.MethodGet, acmeGroup, "")
	steadPrints(t, c, false, "no name of one begins with", "keys", "each", "PUT", "/kv/{key}", "--prefix", "acme")
	checkLibraryFindsGroup(t, c)
	steadPrints(t, c, false, "fixed as 10", "cluster", "set", "groups=20")

	files, backup := filepath.Join(t.TempDir(), pattern), filepath.Join(t.TempDir(), "backup")
	stead(t, c, "export", exportFlag, files)
	stead(t, c, "backup", "--out", backup)
	stead(t, c, "keys", "delete", acmeGroup, "--yes")
	expectValue(t, c, http.MethodGet, "acme", "no such key")

	other := startGrouped(t, 1, mode, "--groups", "20")
	steadPrints(t, other, false, "one of 10 groups, and this service has 20", "import", exportFlag, files)
	stead(t, other, "restore", backup, "--new-cluster", "--yes")
	expectValue(t, other, http.MethodGet, "acme", "one")

	same := startGrouped(t, 1, mode, "--groups", "10", "--slots", "512")
	stead(t, same, "import", exportFlag, files)
	expectValue(t, same, http.MethodGet, "acme", "one")
}

func checkKeyOfGroupIsRefused(t *testing.T, c *cluster.Cluster) {
	for _, command := range []string{
		"keys delete acme --yes", "keys delete acme --erase --yes", "keys copy acme group-03-of-10", "keys copy " + acmeGroup + " acme",
		"keys suspend acme", "keys limit acme --rate 1", "keys pin acme --node n1", "keys show acme", "keys sql acme SELECT(1)",
		"archive restore acme --undo --yes", "alarms delete acme --yes", "keys kept acme", "keys put-back acme x", "export acme --out " + t.TempDir(),
	} {
		if output, err := steadTry(t, c, strings.Fields(command)...); err == nil || !strings.Contains(output, "share "+acmeGroup) {
			t.Errorf("stead %s: %v\n%s", command, err, output)
		}
	}
	if output, err := steadTry(t, c, "keys", "create", "acme"); err == nil {
		t.Errorf("a key was created beside the groups: %s", output)
	}
	expectValue(t, c, http.MethodGet, "acme", "one")
}

func checkLibraryFindsGroup(t *testing.T, c *cluster.Cluster) {
	direct, err := client.NewTransport(client.TransportConfig{Config: client.Config{Members: c.APIs}})
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	if got := askValue(&http.Client{Transport: direct}, http.MethodGet, "shop", "acme", ""); got != "one" {
		t.Errorf("the library gets %q", got)
	}
	location, err := c.Client.Locate(t.Context(), []byte("acme"))
	if err != nil {
		t.Fatal(err)
	}
	request, _ := http.NewRequest(http.MethodGet, "http://"+api.HostPort(location.Replicas[0].Address)+"/kv/acme", nil) // the URL is valid
	request.Header.Set(api.HeaderKey, "acme")                                                                           // as from a proxy that knows no groups
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), "setting groups") {
		t.Errorf("a node responds to a key that is no group with %d %s", response.StatusCode, body)
	}
}

// startGrouped starts a cluster with a proxy, and some sidecars in a mode.
func startGrouped(t *testing.T, nodes int, mode groupedMode, flags ...string) *cluster.Cluster {
	needPrograms(t, "python3")
	flags = append(flags, "--plan-delay", "100ms", "--keys", "path:/kv/{key}")
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged, ControlArgs: flags})
	for _, id := range []string{"n1", "n2", "n3"}[:nodes] {
		addGrouped(t, c, id, mode)
	}
	c.Settle()
	return c
}

func addGrouped(t *testing.T, c *cluster.Cluster, id string, mode groupedMode) *cluster.Process {
	flags := []string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir()}
	return c.RunNode(t, id, cluster.Binary(t), append(flags, mode(t)...)...)
}

// expectValue waits until a request to the proxy gets a value, which a PUT also sends.
func expectValue(t *testing.T, c *cluster.Cluster, method, key, value string) {
	t.Helper()
	wait.For(t, key+" to be "+value, func() bool { return askValue(http.DefaultClient, method, c.ProxyAddrs[0], key, value) == value })
}

// askValue is the client of examples/kv-python. It returns the value in the response, or what went wrong.
func askValue(web *http.Client, method, host, key, value string) string {
	if method == http.MethodGet {
		value = ""
	}
	request, _ := http.NewRequest(method, "http://"+host+"/kv/"+key, strings.NewReader(value)) // the URL is valid
	response, err := web.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(string(body), "\n")
}
