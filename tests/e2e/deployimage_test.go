//go:build e2e && linux

package e2e

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// imageCluster has sidecars that run images, and an operator with a Docker login.
type imageCluster struct {
	*releaseCluster
	program []byte // the layer with the program
	login   string // DOCKER_CONFIG
}

func startWithImages(t *testing.T, nodeArgs []string, nodes int) *imageCluster {
	needsBubblewrap(t)
	c := &imageCluster{releaseCluster: startReleases(t, cluster.Options{NodeArgs: append(nodeArgs, "--sandbox")}, nodes), program: tinyimage.NotesLayer(t)}
	c.login = tinyimage.DockerConfig(t, "127.0.0.1:1", "none")
	return c
}

func needsBubblewrap(t *testing.T) {
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
}

// version returns an image of the program with further layers, of which the last has the file /version.
func (c *imageCluster) version(version string, layers ...[]byte) v1.Image {
	last := tinyimage.Layer(c.t, tinyimage.File("version", version))
	return tinyimage.New(c.t, tinyimage.NotesConfig(), slices.Concat([][]byte{c.program}, layers, [][]byte{last})...)
}

// deploy expects an exit code and texts. It returns how many bytes the command has read and written, by files and sockets.
func (c *imageCluster) deploy(code int, flags string, texts ...string) (read, written int) {
	c.t.Helper()
	command := exec.Command("sh", "-c", `"$0" deploy notes `+flags+`; code=$?; cat /proc/$$/io; exit $code`, cluster.Binary(c.t))
	command.Env = slices.Concat(os.Environ(), c.Environment(), []string{"DOCKER_CONFIG=" + c.login})
	output, _ := command.CombinedOutput()
	counts := regexp.MustCompile(`rchar: (\d+)\nwchar: (\d+)`).FindSubmatch(output)
	isMissing := func(text string) bool { return !strings.Contains(string(output), text) }
	if command.ProcessState.ExitCode() != code || counts == nil || slices.ContainsFunc(texts, isMissing) {
		c.t.Fatalf("%s: %v, want exit code %d and %q:\n%s", flags, command.ProcessState, code, texts, output)
	}
	read, _ = strconv.Atoi(string(counts[1]))
	written, _ = strconv.Atoi(string(counts[2]))
	return read, written
}

// unpacked returns the files of a node's layers, each with its inode and the time at which that has last changed.
func (c *imageCluster) unpacked(node string) (sizes map[string]int64) {
	sizes = make(map[string]int64)
	_ = filepath.Walk(c.Dir(node)+"/releases", func(path string, info fs.FileInfo, err error) error { // a layer may be on its way out
		if err == nil && info.Mode().IsRegular() {
			stat := info.Sys().(*syscall.Stat_t)
			sizes[fmt.Sprint(path, stat.Ino, stat.Ctim)] = info.Size()
		}
		return nil
	})
	return sizes
}

// TestImagesNeedNoRegistry: after the deploys, the registry is gone.
func TestImagesNeedNoRegistry(t *testing.T) {
	t.Parallel()
	a, registry, saved := newLostArchive(t, nil), tinyimage.StartRegistry(t), filepath.Join(t.TempDir(), "backup")
	c := startWithImages(t, a.flags, 2)
	a.enable(t, c.Cluster)
	c.login = tinyimage.DockerConfig(t, registry.Address, tinyimage.Password)
	notes, other := registry.Address+"/notes:", tinyimage.NewFor(t, "s390x", tinyimage.NotesConfig(), tinyimage.Layer(t))
	for _, version := range []string{"one", "two", "three"} {
		tinyimage.Push(t, notes+version, tinyimage.Index(t, other, c.version(version)))
	}
	c.deploy(0, "--image "+notes+"one", "port 80; replicates /data; sent 2 of 2 layers", "release 1 of notes: current")
	c.run("keys create ann --program notes")
	c.want("ann/add/a", "1|one|a|of-the-image|")
	c.deploy(0, "--image "+notes+"two --env PLAN=pro -- --verbose", "sent 1 of 2 layers")
	c.want("ann/add/b", "2|two|a b|pro|--verbose")
	c.deploy(0, "--image "+tinyimage.Save(t, c.version("two")), "sent 0 of 2 layers, 0 B")
	c.want("ann/", "3|two|a b|pro|--verbose")
	c.deploy(0, "--image "+notes+"three --reset --wait")
	c.want("ann/add/c", "4|three|a b c|pro|")
	if listed := c.run("programs -o json", notes+"three", "PATH"); strings.Contains(listed, "of-the-image") {
		t.Errorf("readers see the value of a variable:\n%s", listed)
	}
	registry.Kill()

	c.run("programs prune notes --yes", "removed 2 releases")
	c.addSidecar()
	c.Settle()
	wait.For(t, "all nodes to have the layers of two releases, without a request", func() bool {
		versions, _ := filepath.Glob(c.Dir("n?") + "/releases/*/files/version")
		return len(versions) == 2*3
	})
	c.run("backup --out " + saved)
	a.awaitUploads(t, c.Cluster)
	awaitArchivedRelease(t, a, 4)
	c.want("ann/", "4|three|a b c|pro|") // it sleeps if it has moved to the new node
	primary := c.awaitProcess("ann", isAwake).Replicas[0].Node
	c.sidecars[slices.IndexFunc(c.sidecars, func(p *cluster.Process) bool { return p.Name == string(primary) })].Kill()
	wait.For(t, "another node to serve the key", func() bool {
		return string(must(t, http.MethodGet, c.url("ann/"), nil).body) == "4|three|a b c|pro|"
	})
	for _, sidecar := range c.sidecars {
		sidecar.Kill()
	}
	loseAll(c.Cluster)

	succeed := func(fill func(*releaseCluster)) *releaseCluster {
		next := &releaseCluster{Cluster: startEmpty(t, 0, nil), t: t, options: c.options}
		next.addSidecar()
		next.addSidecar()
		next.Settle()
		fill(next)
		addReadyProxy(next.Cluster)
		next.want("ann/", "4|three|a b c|pro|")
		return next
	}
	rebuilt := succeed(func(c *releaseCluster) { a.rebuild(t, c.Cluster, nil, 0) })
	rebuilt.run("programs rollback notes --with-data --yes")
	rebuilt.want("ann/", "3|two|a b|pro|--verbose")
	succeed(func(c *releaseCluster) { c.run("restore --new-cluster --yes " + saved) })
}

// TestImagesCostWhatChanges changes a layer of 1 MB above a large one. Their bytes are random, so compression saves nothing.
func TestImagesCostWhatChanges(t *testing.T) {
	t.Parallel()
	const limit = 5_000_000
	size, registry := tier.Size(20_000_000, 300_000_000), tinyimage.StartRegistry(t)
	c := startWithImages(t, nil, 2)
	c.login = tinyimage.DockerConfig(t, registry.Address, tinyimage.Password)
	random := func(name string, size int) []byte {
		return tinyimage.Layer(t, tinyimage.File(name, string(randomKey(t, size))))
	}
	base, notes := random("base", size), registry.Address+"/notes:"
	tinyimage.Push(t, notes+"1", c.version("same", base, random("app", 1_000_000)))
	tinyimage.Push(t, notes+"2", c.version("same", base, random("app", 1_000_000)))

	if read, written := c.deploy(0, "--image "+notes+"1"); read < size || written < 2*size {
		t.Fatalf("the first deploy has read only %d bytes, and written %d", read, written)
	}
	first, before := c.newest().Release, c.unpacked("n1")
	read, written := c.deploy(0, "--image "+notes+"2", "sent 1 of 4 layers")
	stored := 0
	for _, piece := range c.newest().Release.Pieces {
		if !slices.Contains(first.Pieces, piece) {
			stored += c.pieceSize(piece)
		}
	}
	for file, size := range c.unpacked("n1") {
		if _, isOld := before[file]; !isOld {
			stored += int(size)
		}
	}
	t.Logf("of %d bytes, the command has read %d and written %d, and a node has stored %d", size, read, written, stored)
	if read > limit || written > limit || stored > limit || stored < 2_000_000 {
		t.Error("that is not what has changed")
	}
}

// pieceSize asks each node, because only the primary has the answer.
func (c *imageCluster) pieceSize(digest string) int {
	list, err := c.Client.Nodes(c.t.Context())
	for _, node := range list.Nodes {
		if got := must(c.t, http.MethodGet, "http://"+node.Address+releasecall.PieceTarget(digest, 0), nil, api.HeaderActor, "test"); got.status == http.StatusOK {
			return len(got.body)
		}
	}
	c.t.Fatalf("no node has the piece: %v", err)
	return 0
}

// TestBadImages: each deploy fails with its reason, and leaves the releases, the nodes' files and the running program as they were.
func TestBadImages(t *testing.T) {
	t.Parallel()
	registry := tinyimage.StartRegistry(t)
	c := startWithImages(t, nil, 1)
	bare := tinyimage.Save(t, tinyimage.New(t, v1.Config{Cmd: []string{"/bin/notes"}, ExposedPorts: map[string]struct{}{"80": {}, "443": {}}}, c.program))
	c.deploy(1, "--image "+bare, "ports 80 443", "--port", "--volume")
	c.deploy(0, "--image "+bare+" --port 80 --volume /data/")
	c.run("keys create ann --program notes")
	c.want("ann/add/a", "1||a|")
	describe := func() string {
		list, err := c.Client.Programs(t.Context())
		return fmt.Sprint(list.Revision, err, c.unpacked("n1"), c.awaitProcess("ann", isAwake).Process.PID)
	}
	before := describe()
	f := func(flags string, texts ...string) {
		t.Helper()
		c.deploy(1, flags, append(texts, "no key has got the release")...)
		if after := describe(); after != before {
			t.Fatalf("%s has changed\n%s to\n%s", flags, before, after)
		}
	}
	with := func(entries ...tinyimage.Entry) string {
		return "--image " + tinyimage.Archive(t, tinyimage.Layout(t, tinyimage.Index(t, c.version("bad", tinyimage.Layer(t, entries...)))))
	}
	outside := t.TempDir()
	f("--image "+tinyimage.Save(t, tinyimage.NewFor(t, "s390x", tinyimage.NotesConfig(), c.program)), "it is for linux/s390x", "--platform linux/")
	f(with(tinyimage.File("../../outside", "")), "layer 2 of 3", "leads outside")
	f(with(tinyimage.Symlink("out", outside), tinyimage.File("out/file", "")), `leads through "out"`)
	f(with(tinyimage.Entry{Name: "large", Size: api.LayerSizeMax + 1}), "a layer can have 8 GiB")
	f(with(tinyimage.File("app/seal.key", hex.EncodeToString(secrets.New()))), `"/app/seal.key" contains`, ".dockerignore")
	wordy := tinyimage.NotesConfig()
	wordy.Env = []string{"LONG=" + strings.Repeat("a", api.ImageEnvMax)}
	unread := tinyimage.Layer(t, tinyimage.File("../unread", "")) // the refusal comes before that of this layer
	f("--image "+tinyimage.Save(t, tinyimage.New(t, wordy, unread)), "at most 32768 bytes")
	f("--volume /other", "has the volume /data", "--force")
	f("--dir testdata/versioned -- app", "--force")

	good := c.version("good", tinyimage.Layer(t, tinyimage.File("large", string(randomKey(t, 1<<20)))))
	tinyimage.Push(t, registry.Address+"/notes:1", good)
	f("--image "+registry.Address+"/notes:1", "docker login "+registry.Address)
	c.login = tinyimage.DockerConfig(t, registry.Address, "wrong")
	f("--image "+registry.Address+"/notes:1", "wants another login")
	c.login = tinyimage.DockerConfig(t, registry.Address, tinyimage.Password)
	f("--image "+registry.Address+"/notes@sha256:"+releasecall.Digest(nil), "does not have it")
	for want, change := range map[string]func([]byte) []byte{
		"cut off after 500000 of": func(layer []byte) []byte { return layer[:500_000] },
		"digest":                  func(layer []byte) []byte { layer[500_000]++; return layer },
	} {
		address := changeLargeBodies(t, registry.Address, change)
		c.login = tinyimage.DockerConfig(t, address, tinyimage.Password)
		f("--image "+address+"/notes:1", "layer 2 of 3", want)
	}
	if left, _ := os.ReadDir(outside); len(left) > 0 {
		t.Errorf("outside is %v", left)
	}
	c.deploy(1, "--entrypoint /bin/typo", "no key has got the release", `no program "/bin/typo"`)
	c.deploy(0, "--volume /data --volume /uplaods --workdir /bin --entrypoint ./notes", "the image has no directory /uplaods")
	c.run("programs rollback notes --yes", "HIDES", "/uplaods")
	c.deploy(1, "--image "+bare+" --user nobody", "no key has got the release", "nobody", "--user")
	c.want("ann/", "1||a|")
}

// changeLargeBodies returns the address of a proxy that changes responses of 1 MiB and more, but not their headers.
func changeLargeBodies(t *testing.T, address string, change func([]byte) []byte) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.ModifyResponse = func(response *http.Response) error {
		if response.ContentLength < 1<<20 {
			return nil
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil {
			response.Body = io.NopCloser(bytes.NewReader(change(body)))
		}
		return err
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestImagesNeedSandboxes(t *testing.T) {
	t.Parallel()
	c := startReleases(t, withoutIsolation, 1)
	c.refuses("deploy notes --image "+tinyimage.Save(t, tinyimage.New(t, tinyimage.NotesConfig(), tinyimage.Layer(t))), "n1 cannot run images", "--sandbox")
}

// TestDevImage: a second start with the same directory and another image upgrades the key.
func TestDevImage(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	dir, program := t.TempDir(), tinyimage.NotesLayer(t)
	f := func(version, want string, flags ...string) {
		image := tinyimage.Save(t, tinyimage.New(t, tinyimage.NotesConfig(), program, tinyimage.Layer(t, tinyimage.File("version", version))))
		dev(t, func(stdout *bufio.Reader, _ string) {
			got := must(t, http.MethodPost, readSummary(t, stdout).Proxies[0].URL+"/ann/add/"+version, nil)
			if got.status != http.StatusOK || string(got.body) != want {
				t.Errorf("%d %s, want %s", got.status, got.body, want)
			}
		}, append([]string{"--image", image, "--keys", "path:/{key}/", "--create-on-request", "--output=json", "--data-dir", dir,
			"--members", "1", "--nodes", "1", "--replicas", "1", "--proxies", "1", "--slots", "256"}, flags...)...)
	}
	f("a", "1|a|a|pro|80", "--env", "PLAN=pro", "--", "{port}")
	f("b", "2|b|a b|of-the-image|")
}
