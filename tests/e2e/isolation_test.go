//go:build e2e && linux

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func needLandlock(t *testing.T, version int) {
	if has, _ := ll.LandlockGetABIVersion(); has < version {
		t.Skipf("this kernel lacks version %d of Landlock", version)
	}
}

// putBesideCode writes files beside the script, and has the programs start again until they see the last one.
func (c *evalCluster) putBesideCode(names ...string) {
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(c.code, name)), 0o755); err != nil {
			c.t.Fatal(err)
		}
		c.write(name, "text of "+name)
	}
	c.restart()
	c.await("acme", "1", "1")
}

// denies wants some code to fail with an OSError.
func (c *evalCluster) denies(key, code string) {
	c.t.Helper()
	c.want(key, code, "[Errno ")
}

// TestIsolatedWithoutFlags: in a new cluster, a program has its own files and code, and nothing of another key or of Stead.
func TestIsolatedWithoutFlags(t *testing.T) {
	f := func(means string, flags ...string) {
		t.Run(means+strings.Join(flags, ""), func(t *testing.T) {
			if strings.Contains(means, "confine") {
				needLandlock(t, 6)
			}
			c := startEval(t, "{port}", flags...)
			c.putBesideCode("lib/helper.py", ".env", "lib/.env.local", ".git/config", "stead-secrets/seal.key", "n2/lock", "n2/store.json")
			if !strings.Contains(c.sidecar.Output(), "means="+means+" ") {
				t.Fatal(c.sidecar.Output())
			}
			c.eval("bob", `open(os.environ["DATA"] + "/list", "w").write("salaries")`)
			c.want("acme", `open("`+c.code+`/lib/helper.py").read(), "lib" in os.listdir("`+c.code+`")`, "('text of lib/helper.py', True)")
			c.want("acme", `open(os.environ["TMPDIR"] + "/scratch", "w").write("abc")`, "3")
			for _, secret := range []string{".env", "lib/.env.local", ".git/config", "stead-secrets/seal.key", "n2/store.json"} {
				c.denies("acme", `open("`+c.code+`/`+secret+`").read()`)
			}
			ofBob, _ := filepath.Glob(c.Dir("n1") + "/keys/*/bob/data/list")
			c.denies("acme", `open("`+ofBob[0]+`").read()`)
			c.denies("acme", `open("notes.txt", "w")`)
			c.denies("acme", `open("`+c.code+`/notes.txt", "w")`)
			_, control, _ := strings.Cut(strings.TrimPrefix(c.APIs[0], "http://"), ":")
			c.denies("acme", `socket.create_connection(("127.0.0.1", `+control+`))`)
			if strings.Contains(means, "confine") {
				wait.For(t, "the flag in the key's log", func() bool {
					return strings.Contains(stead(t, c.Cluster, "keys", "logs", "acme"), "--allow-port "+control+" would allow it")
				})
			}
		})
	}
	f("sandbox+own-network")
	f("sandbox+own-network", "--sandbox")
	f("sandbox+confine", "--own-network=false")
	f("confine", "--confine")
}

// TestSavedDataStaysPrivate: a program gets no export that lies beside its script, and commands know that it reads there.
func TestSavedDataStaysPrivate(t *testing.T) {
	c, out := startEval(t, "{port}"), t.TempDir()
	c.eval("bob", `open(os.environ["DATA"] + "/list", "w").write("salaries")`)
	stead(t, c.Cluster, "export", "bob", "--directories", out+"/{key}/")
	cluster.Give(t, out+"/bob", out+"/bob/list")
	if err := os.Rename(out+"/bob", c.code+"/bob"); err != nil {
		t.Fatal(err)
	}
	c.restart("--shared", c.code)
	c.await("acme", "1", "1")
	c.denies("acme", `open("`+c.code+`/bob/list").read()`)

	c.write("log", "")
	file, err := os.OpenFile(c.code+"/log", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var said strings.Builder
	list := exec.CommandContext(t.Context(), cluster.Binary(t), "keys", "list", "--control", c.APIs[0])
	list.Stdout, list.Stderr = file, &said
	if err := list.Run(); err == nil || !strings.Contains(said.String(), "the programs of tenants on this machine can read") {
		t.Errorf("a command writes the names of all keys beside the script: %v: %s", err, &said)
	}
}

// TestNoIsolationMustBeSaid: a node without any isolation does not start unless the operator says so, also as the cluster's second node.
func TestNoIsolationMustBeSaid(t *testing.T) {
	t.Parallel()
	c := newEvalCluster(t)
	for _, id := range []string{"n1", "n2"} {
		args := c.sidecarArgs("{port}", []string{"--sandbox=false", "--id", id, "--data-dir", c.Dir(id)})
		c.sidecar = c.Run(t, id, cluster.Binary(t), args...)
		if c.sidecar.Ended() == 0 || !strings.Contains(c.sidecar.Output(), "add --no-isolation") {
			t.Fatal(c.sidecar.Output())
		}
		c.sidecar.Start(append([]string{"sidecar", "--no-isolation"}, args[1:]...)...)
		c.await("acme", "1", "1")
	}
}

// TestUpgradedSidecarLosesLittle: on the data directory of an earlier release, programs keep their paths, their network and the machine's files.
func TestUpgradedSidecarLosesLittle(t *testing.T) {
	needLandlock(t, 2)
	t.Parallel()
	c, elsewhere := newEvalCluster(t), t.TempDir()
	c.write("token", "a-secret-of-the-node-0123456789abcdef")
	args := c.sidecarArgs("{port}", []string{"--token-file", "CODE/token"})
	c.sidecar = c.Run(t, "n1", cluster.Binary(t), append([]string{"sidecar", "--no-isolation"}, args[1:]...)...)
	c.await("bob", `open(os.environ["DATA"] + "/list", "w").write("salaries")`, "8")
	ofBob := c.eval("bob", `os.environ["DATA"]`)
	c.sidecar.Stop()
	identity, err := os.ReadFile(c.Dir("n1") + "/store.json")
	earlier := bytes.Replace(identity, []byte(",\n\t\"isolates\": true,\n\t\"isolation\": \"none\""), nil, 1)
	if err := errors.Join(err, os.WriteFile(c.Dir("n1")+"/store.json", earlier, 0o600)); err != nil || len(earlier) == len(identity) {
		t.Fatal(err, string(identity))
	}
	c.sidecar.Start(args...)
	c.await("bob", `open("`+ofBob+`/list").read()`, "salaries")
	c.putBesideCode(".env")

	c.denies("acme", `open("`+ofBob+`/list").read()`)
	c.denies("acme", `os.listdir("`+ofBob+`")`)
	c.denies("acme", `open("`+c.code+`/token").read()`)
	c.denies("acme", `open("notes.txt", "w")`)
	c.want("acme", `open("`+c.code+`/.env").read()`, "text of .env")
	c.want("acme", `open("`+elsewhere+`/a", "w").close(), os.rename("`+elsewhere+`/a", os.environ["DATA"] + "/a"), "moved"`, "'moved')")
	c.want("acme", `multiprocessing.Lock(), os.openpty(), "ok"`, "'ok')")
	c.want("acme", fmt.Sprintf(`socket.create_connection(("127.0.0.1", %s)).close()`, c.eval("bob", `os.environ["PORT"]`)), "None")
}
