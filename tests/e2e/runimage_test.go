//go:build e2e && linux

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// habitsEntrypoint has the habits of popular images. Its program, a second nginx, starts only after the front has failed a request.
const habitsEntrypoint = `#!/bin/sh -e
trap 'echo "by its signal" > /srv/files/stopped; exit' USR1
chown -R app:app /srv/files /run
echo "started as $(id -un) in $PWD"
test ! -e /run/started
echo > /run/started
test -e /srv/files/current || ln -s ../../usr/share/themes /srv/files/current
setpriv --reuid app --regid app --clear-groups nginx -e stderr -c /etc/front.conf &
until grep -qs refused /run/front.log; do sleep 0.05; done
nginx -e stderr -c /etc/back.conf &
wait
`

// slowRoot has the body of GET / take longer than any start may.
const slowRoot = "location = / { root /bin; try_files /bash =404; output_buffers 1 1k; limit_rate 300; }"

// nginxWith returns a configuration whose files begin with a name.
func nginxWith(name, server string) string {
	return strings.ReplaceAll(`daemon off; master_process off; pid NAME.pid; error_log NAME.log; events {}
		http {
			access_log /var/log/access.log; client_body_temp_path NAME.body; proxy_temp_path NAME.proxy;
			fastcgi_temp_path NAME.fastcgi; uwsgi_temp_path NAME.uwsgi; scgi_temp_path NAME.scgi;
			server { `+server+` }
		}`, "NAME", "/run/"+name)
}

// habitsImage returns the archive of an image that serves the directory /srv/files below each key's path, with WebDAV.
func habitsImage(t *testing.T) string {
	programs := layers.OfPrograms(t, "sh", "nginx", "chown", "setpriv", "id", "ln", "grep", "sleep", "cat", "readlink", "bash")
	system, err := os.ReadFile(tinyimage.Archive(t, programs))
	if err != nil {
		t.Fatal(err)
	}
	own := tinyimage.Layer(t,
		tinyimage.File("app/start.sh", habitsEntrypoint), tinyimage.File("run/.keep", ""), tinyimage.Symlink("var/log/access.log", "/dev/stdout"),
		tinyimage.File("etc/passwd", "root:x:0:0::/root:/bin/sh\napp:x:33:33::/home/app:/bin/sh\nnobody:x:65534:65534::/:\n"),
		tinyimage.File("etc/group", "root:x:0:\napp:x:33:\nnogroup:x:65534:\n"),
		tinyimage.File("etc/front.conf", nginxWith("front", "listen 80; location / { proxy_buffering off; proxy_pass http://localhost:8080; }")),
		tinyimage.File("etc/back.conf", nginxWith("back", "listen 8080; root /srv/files; dav_methods PUT DELETE; rewrite ^/[^/]+(/.*) $1 break;"+slowRoot)),
		tinyimage.File("usr/share/themes/dark", "of the image"), tinyimage.File("data/page", "of the second volume"),
		tinyimage.File("srv/files/seed", "sown"), tinyimage.File("srv/files/gone", ""), tinyimage.File("srv/files/deleted", ""),
		tinyimage.File("srv/beside", "code"), tinyimage.Symlink("app/data", "/data"),
		tinyimage.Symlink("srv/files/themes", "/usr/share/themes"), tinyimage.Symlink("srv/files/other", "/data/page"),
	)
	return tinyimage.Save(t, tinyimage.New(t, v1.Config{
		Entrypoint: []string{"./start.sh"}, WorkingDir: "/app", Env: []string{"PATH=/bin", "PLAN={key}", "LEVEL=image"}, StopSignal: "SIGUSR1",
		ExposedPorts: map[string]struct{}{"80/tcp": {}}, Volumes: map[string]struct{}{"/srv/files": {}, "/data": {}},
	}, system, own, tinyimage.Layer(t, tinyimage.File("srv/files/.wh.gone", ""))))
}

// habitsCluster runs habitsImage as the program files.
type habitsCluster struct{ *releaseCluster }

func (c habitsCluster) wantPage(path, want string) {
	c.t.Helper()
	if got := must(c.t, http.MethodGet, c.url(path), nil); got.status != http.StatusOK || string(got.body) != want {
		c.t.Fatalf("%s: %d %s, want %s", path, got.status, got.body, want)
	}
}

// wantFiles expects all that the key ann has got.
func (c habitsCluster) wantFiles(key string) {
	c.t.Helper()
	for name, want := range map[string]string{
		"seed": "sown", "note": "written", "themes/dark": "of the image", "current/dark": "of the image", "other": "of the second volume",
	} {
		c.wantPage(key+"/"+name, want)
	}
}

// wantOutput runs a script in the key ann. how is a flag of keys exec.
func (c habitsCluster) wantOutput(how, script, want string) {
	c.t.Helper()
	if got := stead(c.t, c.Cluster, "keys", "exec", how, "ann", "--", "bash", "-ec", script); strings.Join(strings.Fields(got), " ") != want {
		c.t.Fatalf("%s:\n got %s\nwant %s", script, got, want)
	}
}

func (c habitsCluster) awaitLog(key, text string) {
	c.t.Helper()
	wait.For(c.t, text, func() bool { return strings.Contains(c.run("keys logs "+key), text) })
}

func TestImageRuns(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	a := newLostArchive(t, nil)
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: append(a.flags, "--sandbox", "--exclude", "cache/")}, 2)}
	a.enable(t, c.Cluster)
	c.run("deploy files --env LEVEL=release --image " + habitsImage(t))
	c.run("keys create ann --program files")
	c.wantPage("ann/seed", "sown")
	if got := must(t, http.MethodPut, c.url("ann/note"), []byte("written")); got.status != http.StatusCreated {
		t.Fatal(got.status, string(got.body))
	}
	c.wantFiles("ann")
	c.awaitLog("ann", "started as stead in /app")
	c.awaitLog("ann", "PUT /ann/note")
	c.awaitLog("ann", `"GET / HTTP/1.1" 502`)
	c.awaitLog("ann", `"GET / HTTP/1.1" 200`)
	c.execInImage()
	c.carryLinks(a)
	c.changeUser()
	c.changeVolumes()
	c.run("keys limit ann --processes 2")
	c.awaitLog("ann", "above its limit --processes 2")
	for _, sidecar := range c.sidecars {
		if output := sidecar.Output(); strings.Contains(output, "set_aside") || strings.Contains(output, "damaged") {
			t.Error(output)
		}
	}
}

// execInImage: only a live command has the program's network, and its files in /run.
func (c habitsCluster) execInImage() {
	const live, alone = "--live=true", "--live=false"
	before := c.awaitProcess("ann", func(d api.KeyDetail) bool { return d.Process.MemoryBytes > 0 && d.Process.Processes >= 3 }).Process.PID
	c.wantOutput(live, `echo $UID $HOME $PWD $PLAN $LEVEL ${PORT-none} {port} {data}; test -e /run/started; test ! -e /srv/files/gone
		exec 3<>/dev/tcp/$HOSTNAME/80; printf 'GET /ann/seed HTTP/1.0\r\n\r\n' >&3; grep sown <&3; echo -n live > /srv/files/live; echo > /app/kept`,
		"1000 /root /app {key} release none 80 /data sown")
	c.wantPage("ann/live", "live")
	if after := c.awaitProcess("ann", isAwake).Process.PID; after != before {
		c.t.Errorf("the program was %d, and is %d", before, after)
	}
	c.wantOutput(alone, "test -e /app/kept; test ! -e /run/started; cat /srv/files/stopped; echo {port}; echo -n alone > /srv/files/alone", "by its signal 80")
	c.wantPage("ann/alone", "alone")
	c.wantOutput(alone, "echo -n of a command > /app/kept", "")
	c.wantOutput(live, "cat /app/kept", "of a command")
}

// carryLinks takes the links into the image through a copy, both exports, and an import.
func (c habitsCluster) carryLinks(a *lostArchive) {
	out := c.t.TempDir()
	c.run("keys copy ann copy")
	c.wantFiles("copy")
	c.run("export ann --directories " + out + "/live/{key}/")
	c.run("export ann --directories " + out + "/live/{key}/")
	a.awaitUploads(c.t, c.Cluster)
	c.run("archive export ann --out " + out + "/archived --from " + a.URL + " --archive-key-file " + a.keyFile)
	for name, want := range map[string]string{"themes": "/usr/share/themes", "current": "../../usr/share/themes", "other": "/data/page"} {
		links, _ := filepath.Glob(out + "/*/*/srv/files/" + name)
		for _, link := range links {
			if got, _ := os.Readlink(link); got != want {
				c.t.Errorf("%s leads to %s", link, got)
			}
		}
		if len(links) != 2 {
			c.t.Errorf("the exports have %q", links)
		}
	}

	if err := os.Rename(out+"/live/ann", out+"/live/bob"); err != nil {
		c.t.Fatal(err)
	}
	c.refuses("import --directories "+out+"/live/{key}/", "is a symbolic link to", "first create the key with that program")
	c.run("keys create bob --program files")
	c.run("import --replace --directories " + out + "/live/{key}/")
	c.wantFiles("bob")

	if err := os.MkdirAll(out+"/odd/bob", 0o755); err != nil || os.Symlink(out+"/live/bob/srv", out+"/odd/bob/srv") != nil {
		c.t.Fatal(err)
	}
	c.run("import --replace --directories " + out + "/odd/{key}/")
	if got := must(c.t, http.MethodGet, c.url("bob/seed"), nil); got.status == http.StatusOK {
		c.t.Error("a link has led to a volume outside of the key")
	}
	c.awaitLog("bob", "cannot use the volume /srv/files")
}

// upgradeTo deploys a release with flags, and returns when the key ann runs it.
func (c habitsCluster) upgradeTo(release int, flags string) {
	c.run("deploy files " + flags)
	c.awaitProcess("ann", func(detail api.KeyDetail) bool {
		c.wantPage("ann/seed", "sown")
		return detail.Process.Settings.Release == release
	})
}

func (c habitsCluster) changeUser() {
	c.upgradeTo(2, "--user app")
	c.wantOutput("--live", "echo $UID $HOME", "33 /home/app")
	c.upgradeTo(3, "--user 0")
	c.wantOutput("--live", "echo $UID $HOME", "0 /root")
	c.refuses("deploy files --user ghost", `the image has no "ghost"`)
	c.wantFiles("ann")
}

// changeVolumes: a wider volume gets the image's files around the former one, which stays as it is.
func (c habitsCluster) changeVolumes() {
	c.refuses("deploy files --volume /data --volume /srv/files --volume /app/data", "overlaps /data")
	c.refuses("deploy files --volume /data --volume /srv/files --volume /var/cache/app", "--exclude covers all of it")
	c.refuses("deploy files --volume /data --volume /srv/files --volume /etc/passwd", "no directory in the image")
	if got := must(c.t, http.MethodDelete, c.url("ann/deleted"), nil); got.status != http.StatusNoContent {
		c.t.Fatal(got.status, string(got.body))
	}
	c.upgradeTo(4, "--volume /data --volume /srv")
	c.wantOutput("--live", "cat /srv/beside; test ! -e /srv/files/deleted", "code")
	c.wantFiles("ann")
	if log := c.run("keys logs ann"); strings.Contains(log, "in no volume") {
		c.t.Error(log)
	}
	c.upgradeTo(5, "--volume /srv --force")
	c.awaitLog("ann", `does not see the key's "data", which is in no volume`)
}
