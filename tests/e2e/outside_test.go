//go:build e2e && linux

package e2e

import (
	"net/http"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestFilesOutsideOfVolumesLast through a sleep, a new image, a new volume and a failover. Temporary files and those of a start do not.
func TestFilesOutsideOfVolumesLast(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox"}}, 2)}
	image := func(files ...tinyimage.Entry) string {
		const script = `echo -n started >> /etc/starts; sleep 0.05`
		return scriptImage(t, v1.Config{}, script, []string{"sleep"}, append(files, tinyimage.File("app/uploads/.keep", ""), tinyimage.File("app/page", "page"))...)
	}
	upgradeTo := func(release int, flags string) {
		c.run("deploy files " + flags)
		c.awaitProcess("ann", func(detail api.KeyDetail) bool {
			c.wantPage("ann/app/page", "page")
			return detail.Process.Settings.Release == release
		})
	}
	kept := []string{"ann/app/uploads/2027/contract.pdf", "ann/app/cache/flight.log", "ann/app/yarn.lock", "ann/tmp/sess_secret", "ann/data/note"}
	wantKept := func() {
		for _, path := range kept {
			c.wantPage(path, "written")
		}
		c.wantPage("ann/etc/starts", "started")
	}
	c.run("deploy files --image " + image())
	c.run("keys create ann --program files")
	for _, path := range append(kept, "ann/app/theme.css", "ann/var/cache/page", "ann/tmp/part") {
		c.put(path)
	}
	c.run("keys restart ann")
	wantKept()
	c.wantPage("ann/app/theme.css", "written")
	for _, path := range []string{"ann/var/cache/page", "ann/tmp/part"} {
		if got := must(t, http.MethodGet, c.url(path), nil); got.status != http.StatusNotFound {
			t.Errorf("%s has outlasted the stop: %d", path, got.status)
		}
	}

	upgradeTo(2, "--image "+image(tinyimage.File("app/theme.css", "of the image")))
	wantKept()
	c.wantPage("ann/app/theme.css", "of the image")
	c.awaitLog("ann", `put-back KEY --deleted "stead-outside/app/theme.css"`)
	c.run("keys put-back ann --deleted stead-outside/app/theme.css --yes")
	c.wantPage("ann/app/theme.css", "written")

	upgradeTo(3, "--volume /data --volume /app/uploads")
	wantKept()
	if log := c.run("keys logs ann"); strings.Contains(log, "in no volume") || strings.Count(log, "put-back") != 1 {
		t.Error(log)
	}

	kept = append(kept, "ann/app/last")
	c.put("ann/app/last")
	c.sidecars[c.nodeOf("ann")].Kill()
	wait.For(t, "the failover", func() bool { return must(t, http.MethodGet, c.url("ann/app/page"), nil).status == http.StatusOK })
	wantKept()
}

// TestOldLockPreventsNoStart, and an upload with such a name stays.
func TestOldLockPreventsNoStart(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox", "--allow-exec"}}, 1)}
	const script = `test ! -e /app/job.lock || exit 1; test ! -e /app/worker.pid || exit 1`
	c.run("deploy files --image " + scriptImage(t, v1.Config{}, script, []string{"bash"}, tinyimage.File("app/page", "page")))
	c.run("keys create ann --program files")
	c.put("ann/app/yarn.lock")
	restartAfter := func(script string, warnings int) {
		t.Helper()
		c.wantOutput("--live", script, "")
		c.run("keys restart ann")
		c.wantPage("ann/app/yarn.lock", "written")
		if log := c.run("keys logs ann"); strings.Count(log, "old lock files") != warnings {
			t.Error(log)
		}
	}
	restartAfter("echo 1 >/app/worker.pid", 0)
	restartAfter(": >/app/job.lock", 1)
}

// TestDeletionsOutsideOfVolumesLast until the next image. A start deletes its files again.
func TestDeletionsOutsideOfVolumesLast(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox", "--allow-exec"}}, 1)}
	image := func(page string) string {
		var files []tinyimage.Entry
		for _, name := range []string{"page", "install", "once", "cache/a", "gone/a", "again/a", "again/sub/b", "later/a"} {
			files = append(files, tinyimage.File("app/"+name, page))
		}
		return scriptImage(t, v1.Config{}, `rm /app/once`, []string{"bash", "rm", "mkdir", "find", "sort"}, files...)
	}
	change := func(script, want string) {
		t.Helper()
		c.wantPage("ann/app/page", "first")
		c.wantOutput("--live", "cd /app; "+script, "")
		c.run("keys restart ann")
		c.wantPage("ann/app/page", "first")
		c.wantOutput("--live", "cd /app; find * | sort", want)
	}
	c.run("deploy files --image " + image("first"))
	c.run("keys create ann --program files")
	change("rm -r install cache gone again later; mkdir -p again/sub", "again again/sub page")
	change("mkdir later; echo >later/b; echo >again/sub/c", "again again/sub again/sub/c later later/b page")

	c.run("deploy files --image " + image("second"))
	wait.For(t, "the new image", func() bool { return string(must(t, http.MethodGet, c.url("ann/app/page"), nil).body) == "second" })
	c.wantPage("ann/app/install", "second")
}
