//go:build e2e && linux

package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// checkedImage writes to /run/first whether it is process 1, and to /run/ids whether others get small ids. Its HEALTHCHECK counts its runs in
// /run/checks, and passes at the third.
func checkedImage(t *testing.T, files ...tinyimage.Entry) string {
	const check = `test -z "$CHECK" || exec $CHECK; echo -n x >> /run/checks; grep -q xxx /run/checks`
	const script = `: > /run/checks; if test $$ = 1; then echo -n yes; else echo -n no; fi > /run/first
		sh -c 'if test $$ -lt 300; then echo -n small; else echo -n large; fi' > /run/ids`
	return scriptImage(t, v1.Config{Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", check}}}, script, []string{"grep", "sleep"},
		append(files, tinyimage.File("bin/unwell", "#!/bin/sh\necho the database is down; exit 1"),
			tinyimage.File("bin/hiding", "#!/bin/sh\nsh -c 'curl || exit 1'"))...)
}

// wantLikeDocker expects all changes of the flag in a release of checkedImage, or none.
func (c habitsCluster) wantLikeDocker(key string, release int, isOn bool) {
	c.t.Helper()
	c.awaitProcess(key, func(detail api.KeyDetail) bool {
		must(c.t, http.MethodGet, c.url(key+"/client"), nil)
		return detail.Process.Settings != nil && detail.Process.Settings.Release == release
	})
	first, ids, checks, client := "no", "small", "", api.ImageGateway
	if isOn {
		first, ids, checks, client = "yes", "large", "xxx", api.LikeDockerGateway
	}
	c.wantPage(key+"/run/first", first)
	c.wantPage(key+"/run/ids", ids)
	c.wantPage(key+"/run/checks", checks)
	c.wantPage(key+"/client", client)
}

// TestLikeDocker: a new cluster has the flag by default, and each deploy keeps the choice of the last one.
func TestLikeDocker(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	c.run("deploy files --image "+checkedImage(t), "from the private address "+api.LikeDockerGateway)
	c.run("keys create ann --program files")
	c.wantLikeDocker("ann", 1, true)
	stead(t, c.Cluster, "keys", "exec", "--live", "ann", "--", "sh", "-ec", "grep -q nginx /proc/1/comm; echo a job has run > /proc/1/fd/1")
	c.awaitLog("ann", "Z a job has run")
	stead(t, c.Cluster, "keys", "exec", "ann", "--", "sh", "-c", "test $$ != 1")

	if output := c.run("deploy files --reset"); strings.Contains(output, "address") {
		t.Error(output)
	}
	c.wantLikeDocker("ann", 2, true)
	c.run("deploy files --like-docker=false", "from "+api.ImageGateway+" again", "HEALTHCHECK is used only with --like-docker")
	c.wantLikeDocker("ann", 3, false)
	c.run("deploy files --reset")
	c.wantLikeDocker("ann", 4, false)
	c.run("deploy files --like-docker", "waives logins", "must include the new address")
	c.wantLikeDocker("ann", 5, true)
}

// TestNodeThatCannotMountProc: its bwrap covers a part of /proc, and the kernel then refuses to mount another one.
func TestNodeThatCannotMountProc(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	bwrap, _ := exec.LookPath("bwrap") // startImages has found it
	wrapper := layers.Of(t, "bwrap=#!/bin/bash\nexec "+bwrap+` "$1" "$2" --ro-bind /dev/null /proc/uptime "${@:3}"`)
	cluster.Expose(t, wrapper+"/bwrap", cluster.Binary(t))
	c.Adopt(cluster.RunUnprivileged(t, c.Dir("n2"), "n2", "/usr/bin/env", "PATH="+wrapper+":"+os.Getenv("PATH"), cluster.Binary(t),
		"sidecar", "--id", "n2", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", c.Dir("n2"),
		"--per-key", "--sandbox", "--allow-deploy", "--", "/bin/sleep", "{port}"))
	c.Settle()
	image := checkedImage(t)
	c.refuses("deploy files --image "+image, "n2: it cannot make an image's program process 1", "cannot mount /proc", "--like-docker=false")
	c.run("deploy files --like-docker=false --image " + image)
}

func TestKillForZombiesAdvisesAnInit(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	const script = "#!/bin/sh\n/start & for i in 1 2 3 4; do until read name < /proc/1/comm; test $name = sleep; do :; done & done; exec sleep 600"
	c.run("deploy files --entrypoint /idle --image "+checkedImage(t, tinyimage.File("idle", script)), "HEALTHCHECK is not used, because of --entrypoint")
	c.run("keys create ann --program files")
	c.put("ann/data/note")
	c.run("keys limit ann --processes 3")
	c.awaitLog("ann", "of its processes were zombies, which process 1 must collect")
}

func TestHealthCheckThatDoesNotPass(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox", "--start-timeout", "8s"}}, 1)}
	c.run("deploy files --image " + checkedImage(t))
	c.run("keys create missing --program files --env CHECK=curl")
	c.put("missing/data/note")
	c.awaitLog("missing", "the image's HEALTHCHECK cannot be used")
	c.run("keys create hidden --program files --env CHECK=hiding")
	c.put("hidden/data/note")
	c.awaitLog("hidden", "curl: not found")

	c.run("keys create unwell --program files --env CHECK=unwell")
	if got := must(t, http.MethodGet, c.url("unwell/client"), nil); got.status == http.StatusOK {
		t.Error("the key is ready although its check fails")
	}
	c.awaitLog("unwell", `HEALTHCHECK has failed with exit status 1: "the database is down"; to do without that check, deploy with --health PATH`)
	c.run("deploy files --health /client")
	wait.For(t, "a start without the check", func() bool { return must(t, http.MethodGet, c.url("unwell/client"), nil).status == http.StatusOK })

	killing := v1.Config{Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "false || kill 1"}}}
	c.run("deploy watched --image " + scriptImage(t, killing, ":", nil))
	c.run("keys create watched --program watched")
	c.put("watched/data/note")
	c.awaitLog("watched", "it would kill a program that is still starting")
}

// TestWeakHealthCheck: the check passes as soon as the web server runs, and that has no application behind it for a while.
func TestWeakHealthCheck(t *testing.T) {
	t.Parallel()
	c := startImages(t)
	const script = `(sleep 1; : > /run/up) &
		sed -i 's|listen 80;|& if (!-f /run/up) { return 502; }|' /etc/nginx.conf`
	c.run("deploy files --image " + scriptImage(t, v1.Config{Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", ":"}}}, script, []string{"sleep", "sed"}))
	c.run("keys create ann --program files")
	c.put("ann/data/note")
}

// TestHealthCheckThatHangs: its first run never ends. Without the image's timeout, that run would use up the time of the start.
func TestHealthCheckThatHangs(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox", "--start-timeout", "25s"}}, 1)}
	check := &v1.HealthConfig{Test: []string{"CMD-SHELL", "test -e /run/hung || { echo -n once > /run/hung; sleep 600; }"}, Timeout: 2 * time.Second}
	c.run("deploy files --image " + scriptImage(t, v1.Config{Healthcheck: check}, ":", []string{"sleep"}))
	c.run("keys create ann --program files")
	wait.For(t, "a second run of the check", func() bool { return must(t, http.MethodGet, c.url("ann/client"), nil).status == http.StatusOK })
	c.wantPage("ann/run/hung", "once")
}
