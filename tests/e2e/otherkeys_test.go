//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// callingCluster runs testdata/otherkeys.py on two nodes with TLS.
type callingCluster struct {
	*cluster.Cluster
	t     *testing.T
	nodes map[string]*cluster.Process
}

func startCallingCluster(t *testing.T, isPerKey bool, flags ...string) callingCluster {
	t.Helper()
	c := callingCluster{t: t, nodes: make(map[string]*cluster.Process), Cluster: cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, TLS: true,
		ControlArgs: []string{"--keys", "path:/t/{key}/", "--slots", "256", "--plan-delay", "100ms"},
	})}
	script, err := filepath.Abs("testdata/otherkeys.py")
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"a1", "a2"} {
		files, upstream, dir := c.Files(transport.RoleNode, id), cluster.FreeAddress(t), t.TempDir()
		args := append([]string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
			"--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key}, flags...)
		if isPerKey {
			args = append(args, "--per-key", "--", "python3", script, "{port}", "{data}/notes.db")
		} else {
			args = append(args, "--sqlite", dir+"/{key}.db", "--upstream", upstream, "--", "python3", script, port(upstream), dir+"/KEY.db")
		}
		c.nodes[id] = c.RunNode(t, id, cluster.Binary(t), args...)
	}
	c.Settle()
	return c
}

// expect sends a request for /t/ and a path. The response must contain want.
func (c callingCluster) expect(method, path, body string, status int, want string) {
	c.t.Helper()
	if got, text := sendTo(c.t, method, "http://"+c.ProxyAddrs[0]+"/t/"+path, body); got != status || !strings.Contains(text, want) {
		c.t.Fatalf("%s %s: %d %s, want %d %s", method, path, got, text, status, want)
	}
}

// TestSignUpByTheService: the request of one key creates others on both nodes, writes to them, and deletes them.
func TestSignUpByTheService(t *testing.T) {
	t.Parallel()
	c := startCallingCluster(t, false)
	c.expect("POST", "template/", "hello", 200, "hello")
	for i := range 8 {
		key := fmt.Sprint("ann%40", i)
		c.expect("PUT", "signup/sidecar/keys/"+key+"?from=template", "", 200, "copied")
		c.expect("PUT", "signup/sidecar/keys/"+key+"?from=template", "", 412, "precondition_failed")
		c.expect("DELETE", "signup/sidecar/keys/"+key, "", 200, "deleted")
		c.expect("DELETE", "signup/sidecar/keys/"+key, "", 404, "key_unknown")

		key = fmt.Sprint("bob", i)
		c.expect("PUT", "signup/sidecar/keys/"+key+"?from=template", "", 200, "copied")
		c.expect("POST", "signup/sidecar/send/t/"+key+"/", "welcome", 200, "hello welcome")
		c.expect("GET", key+"/", "", 200, "hello welcome")
	}
	c.expect("PUT", "signup/sidecar/keys/bob0?from=bob1", "", 412, "replace=true")
	c.expect("PUT", "signup/sidecar/keys/bob0?from=bob1&replace=true", "", 200, "copied")
	c.expect("PUT", "signup/sidecar/keys/new?from=absent", "", 404, "key_unknown")
	c.expect("PUT", "signup/sidecar/keys/new?form=template", "", 400, "invalid")
	c.expect("PUT", "signup/sidecar/keys/new?from=", "", 400, "bad_key")
	c.expect("DELETE", "signup/sidecar/keys/bob0/notes", "", 400, "bad_key")
	c.expect("PUT", "signup/sidecar/keys/new", "", 501, "first write")
	c.expect("GET", "signup/sidecar/send/nothing", "", 400, "no_key")
	c.expect("GET", "signup/sidecar/send/.stead/slots", "", 400, "bad_request")
}

func TestProgramsKeepToTheirKeys(t *testing.T) {
	t.Parallel()
	c := startCallingCluster(t, true, "--create-on-request")
	c.expect("POST", "ann/", "secret", 200, "secret")
	c.expect("GET", "eve/sidecar/send/t/ann/", "", 403, "--allow-keys")
	c.expect("PUT", "eve/sidecar/keys/eve2?from=ann", "", 403, "--allow-keys")
	c.expect("DELETE", "eve/sidecar/keys/ann", "", 403, "--allow-keys")
}

// TestRepeatingAlarmOfAnotherKey: a program creates a key, and gives it an alarm that repeats. The rounds continue after the key's node is
// killed.
func TestRepeatingAlarmOfAnotherKey(t *testing.T) {
	t.Parallel()
	c := startCallingCluster(t, true, "--allow-keys")
	stead(t, c.Cluster, "keys", "create", "signup")
	c.expect("GET", "ann/", "", 404, "key_unknown")
	c.expect("PUT", "signup/sidecar/keys/ann", "", 200, "created")
	c.expect("PUT", "signup/sidecar/keys/ann", "", 412, "precondition_failed")
	c.expect("PUT", "signup/sidecar/send/.stead/alarms/tick?key=ann", `{"every": 0, "path": "/t/ann/"}`, 400, "at least 1 second")
	c.expect("PUT", "signup/sidecar/send/.stead/alarms/tick?key=ann", `{"every": 1, "path": "/t/ann/", "body": "tick"}`, 201, `"every":1`)
	awaitTicks := func(least int) (ticks int, node string) {
		wait.For(t, fmt.Sprint(least, " rounds"), func() bool {
			got, err := try(t.Context(), http.MethodGet, "http://"+c.ProxyAddrs[0]+"/t/ann/", nil, "Stead-Show", "node")
			ticks, node = strings.Count(string(got.body), "tick"), got.header.Get("Stead-Node")
			return err == nil && got.status == http.StatusOK && ticks >= least
		})
		return ticks, node
	}
	_, node := awaitTicks(2)
	c.nodes[node].Kill()
	awaitTakenOver(t, c.Cluster, api.NodeID(node))
	ticks, _ := awaitTicks(2)
	awaitTicks(ticks + 2)
}
