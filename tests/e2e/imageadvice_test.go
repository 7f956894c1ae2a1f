//go:build e2e && linux

package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
)

// scriptImage returns the archive of an image with the volume /data, whose entrypoint runs a script and then nginx. That serves the image's
// files below each key's path, with WebDAV, and the client's address at /client.
func scriptImage(t *testing.T, config v1.Config, script string, programs []string, files ...tinyimage.Entry) string {
	system, err := os.ReadFile(tinyimage.Archive(t, layers.OfPrograms(t, append(programs, "sh", "nginx")...)))
	if err != nil {
		t.Fatal(err)
	}
	const server = `listen 80; root /; dav_methods PUT; create_full_put_path on;
		location ~ /client$ { return 200 $remote_addr; } location / { rewrite ^/[^/]+(/.*) $1 break; }`
	own := tinyimage.Layer(t, append(files,
		tinyimage.File("start", "#!/bin/sh -e\n"+script+"\nexec nginx -e stderr -c /etc/nginx.conf\n"),
		tinyimage.File("etc/nginx.conf", nginxWith("nginx", server)), tinyimage.File("run/.keep", ""), tinyimage.Symlink("var/log/access.log", "/dev/null"),
		tinyimage.File("etc/passwd", "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:\n"), tinyimage.File("etc/group", "root:x:0:\nnogroup:x:65534:\n"),
	)...)
	config.Entrypoint, config.Env = []string{"/start"}, []string{"PATH=/bin"}
	config.ExposedPorts, config.Volumes = map[string]struct{}{"80/tcp": {}}, map[string]struct{}{"/data": {}}
	return tinyimage.Save(t, tinyimage.New(t, config, system, own))
}

func startImages(t *testing.T) habitsCluster {
	needsBubblewrap(t)
	return habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox"}}, 1)}
}

func (c habitsCluster) put(path string) {
	c.t.Helper()
	if got := must(c.t, http.MethodPut, c.url(path), []byte("written")); got.status/100 != 2 {
		c.t.Fatal(path, got.status, string(got.body))
	}
}

func TestImageIsToldOfRoot(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	const script = `test "$(id -u)" = 0 || { echo "only root may start me"; exit 2; }`
	c.run("deploy files --image " + scriptImage(t, v1.Config{}, script, []string{"id"}))
	c.run("keys create ann --program files")
	must(t, http.MethodGet, c.url("ann/client"), nil)
	c.awaitLog("ann", "as the user 1000 in place of root: if it needs root, deploy with --user 0")
	c.run("deploy files --user 0")
	c.run("keys restart ann")
	c.put("ann/data/kept")
}

// TestImageIsToldWhyCronFails has a process that is only called crond.
func TestImageIsToldWhyCronFails(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	c.run("deploy files --like-docker=false --image " + scriptImage(t, v1.Config{}, "crond 600 &", []string{"sleep"},
		tinyimage.Symlink("bin/crond", "sleep"), tinyimage.File("etc/crontabs/root", "* * * * * job > /proc/1/fd/1")))
	c.run("keys create ann --program files")
	c.put("ann/data/note")
	c.awaitLog("ann", "cron runs none of the image's jobs")
	c.awaitLog("ann", `a job in "/etc/crontabs/root" that writes to /proc/1 fails`)
}

// TestKillAtMemoryLimitNamesTheHeap runs Node.js, which knows only the machine's memory.
func TestKillAtMemoryLimitNamesTheHeap(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("node is not installed")
	}
	c := habitsCluster{startReleases(t, cluster.Options{}, 1)}
	const server = `const kept = []; require("http").createServer((_, response) => { kept.push(Buffer.alloc(1e8, 1)); response.end() }).listen(process.env.PORT)`
	stead(t, c.Cluster, "deploy", "greedy", "--", "node", "-e", server)
	c.run("keys create ann --program greedy")
	c.run("keys limit ann --memory 80MiB")
	must(t, http.MethodGet, c.url("ann/"), nil)
	c.awaitLog("ann", "Node.js does not see this limit; unless you have limited its heap, give the key or the release --env NODE_OPTIONS=--max-old-space-size=40")
}
