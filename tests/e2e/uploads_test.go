//go:build e2e && linux

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const mebibyte = 1 << 20

// uploadCluster has two sidecars with testdata/uploads.py, and the key acme, whose primary comes first.
type uploadCluster struct {
	*cluster.Cluster
	t     *testing.T
	ids   []api.NodeID
	nodes []*cluster.Process
	dirs  []string
}

// startUploads gives each node a disk of a size, unless that is empty.
func startUploads(t *testing.T, disk string, flags ...string) *uploadCluster {
	c := &uploadCluster{t: t, ids: []api.NodeID{"n1", "n2"}}
	c.Cluster = cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms", "--min-in-sync", "1"}})
	c.AddProxy("--deadline", "3m")
	script, _ := filepath.Abs("testdata/uploads.py")
	for _, id := range c.ids {
		dir := t.TempDir()
		if disk != "" {
			cluster.SmallDisk(t, dir, disk)
		}
		args := slices.Concat([]string{
			"sidecar", "--id", string(id), "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", dir, "--ttl", "20s",
			"--per-key", "--create-on-request", "--idle", "10m", "--keep-deleted", "1h",
		}, flags, []string{"--", "python3", script, "{port}", "{data}"})
		c.dirs = append(c.dirs, dir)
		c.nodes = append(c.nodes, c.RunNode(t, string(id), cluster.Binary(t), args...))
	}
	c.Settle()
	if (&cachingCluster{t: t, Cluster: c.Cluster}).slotOf("acme").Primary != c.ids[0] {
		c.ids[0], c.ids[1], c.nodes[0], c.nodes[1], c.dirs[0], c.dirs[1] = c.ids[1], c.ids[0], c.nodes[1], c.nodes[0], c.dirs[1], c.dirs[0]
	}
	c.send("PUT", "/note", []byte("first"))
	return c
}

// send repeats a request until it succeeds.
func (c *uploadCluster) send(method, path string, body []byte) string {
	c.t.Helper()
	var got resp
	awaitRecovery(c.t, method+" "+path, func(ctx context.Context) bool {
		got, _ = try(ctx, method, "http://"+c.ProxyAddrs[0]+path, body, "X-Shard-Key", "acme")
		return got.status > 0 && got.status < 500
	})
	if got.status != http.StatusOK {
		c.t.Fatalf("%s %s: %d %s", method, path, got.status, got.body)
	}
	return string(got.body)
}

func (c *uploadCluster) want(path string, content []byte) {
	c.t.Helper()
	if got, want := c.send("GET", path, nil), fmt.Sprintf("%x %x", content[:5], sha256.Sum256(content)); got != want {
		c.t.Errorf("%s is %s, want %s", path, got, want)
	}
}

// upload is a request whose body the test sends in parts.
type upload struct {
	content []byte
	sent    int
	body    *io.PipeWriter
	status  chan int // 0: there was no response
}

func (c *uploadCluster) begin(path string, size int) *upload {
	from, to := io.Pipe()
	u := &upload{content: make([]byte, size), body: to, status: make(chan int, 1)}
	_, _ = rand.Read(u.content)
	request, _ := http.NewRequestWithContext(c.t.Context(), "PUT", "http://"+c.ProxyAddrs[0]+path, from)
	request.Header.Set("X-Shard-Key", "acme")
	request.ContentLength = int64(size)
	c.t.Cleanup(func() { _ = to.Close() })
	go func() {
		defer close(u.status)
		if response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request); err == nil {
			_ = response.Body.Close()
			u.status <- response.StatusCode
		}
	}()
	return u
}

// pass sends more bytes. The status has the errors.
func (u *upload) pass(bytes int) {
	_, _ = u.body.Write(u.content[u.sent:][:bytes])
	u.sent += bytes
}

func (u *upload) end() (status int) {
	u.pass(len(u.content) - u.sent)
	_ = u.body.Close()
	return <-u.status
}

// awaitWritten returns when the program has written what was sent.
func (c *uploadCluster) awaitWritten(u *upload, name string) {
	wait.For(c.t, "the program to write", func() bool {
		paths, _ := filepath.Glob(c.dirs[0] + "/keys/*/*/data/" + name)
		return len(paths) == 1 && sizeBelow(paths[0]) == int64(u.sent)
	})
}

// counts returns the bytes that a node has read and written, also on sockets.
func (c *uploadCluster) counts(node int) (read, written float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", c.nodes[node].PID()))
	if _, scanErr := fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", &read, &written); err != nil || scanErr != nil {
		c.t.Fatal(err, scanErr)
	}
	return read, written
}

// TestUploadBudgets: with a write to the key after each MiB, an upload is still read only a few times, and the follower writes it once. To
// erase another key of the slot writes hardly anything.
func TestUploadBudgets(t *testing.T) {
	t.Parallel()
	const size = 48 * mebibyte
	c := startUploads(t, "")
	read, _ := c.counts(0)
	_, written := c.counts(1)
	video := c.begin("/video", size)
	for video.sent < size-mebibyte {
		video.pass(mebibyte)
		c.awaitWritten(video, "video")
		c.send("PUT", "/note", []byte(rand.Text()))
	}
	if status := video.end(); status != http.StatusOK {
		t.Fatal(status)
	}
	f := func(what string, bytes, budget float64) {
		if t.Logf("%s %.2f bytes for each uploaded one", what, bytes/size); bytes/size > budget {
			t.Errorf("that is more than %.2f", budget)
		}
	}
	readNow, _ := c.counts(0)
	_, writtenNow := c.counts(1)
	f("the primary has read", readNow-read, 12) // 5, and 2 for each audit that a slow machine has time for
	f("the follower has written", writtenNow-written, 1.5)

	neighbour := c.neighbour()
	must(t, "PUT", "http://"+c.ProxyAddrs[0]+"/note", []byte("short"), "X-Shard-Key", neighbour)
	stead(t, c.Cluster, "keys", "delete", neighbour, "--erase", "--yes")
	_, purged := c.counts(1)
	f("for an erasure beside it, the follower has written", purged-writtenNow, 0.25)
	c.want("/video", video.content)
}

// TestOverwriteDuringUpload: another write to the growing file survives a failover, also if it uses the upload's descriptor or mapping.
func TestOverwriteDuringUpload(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"written", "mapped"} {
		c := startUploads(t, "")
		u := c.begin("/"+name, 8*mebibyte)
		for range 4 {
			u.pass(mebibyte)
			c.awaitWritten(u, name)
			c.send("PUT", "/note", []byte(rand.Text()))
		}
		u.pass(mebibyte)
		c.send("PATCH", "/"+name, []byte("title"))
		c.nodes[0].Kill()
		if got := c.send("GET", "/"+name, nil); !strings.HasPrefix(got, fmt.Sprintf("%x ", "title")) {
			t.Errorf("the overwrite of the %s file is lost: %s", name, got)
		}
	}
}

// TestRemovalDuringUpload: many files go while a request waits for its body. The upload succeeds, and they can be put back.
func TestRemovalDuringUpload(t *testing.T) {
	t.Parallel()
	const count = 40
	c := startUploads(t, "")
	for i := range count {
		c.send("PUT", fmt.Sprint("/photo", i), []byte("a photo"))
	}
	u := c.begin("/video", 3*mebibyte)
	u.pass(2 * mebibyte)
	c.awaitWritten(u, "video")
	photos, _ := filepath.Glob(c.dirs[0] + "/keys/*/*/data/photo*")
	for _, path := range photos {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	if status := u.end(); status != http.StatusOK {
		t.Fatal(status)
	}
	c.send("PUT", "/note", []byte("after"))
	stead(t, c.Cluster, "keys", "put-back", "acme", "--deleted", "--yes")
	c.want("/video", u.content)
	for i := range count {
		c.want(fmt.Sprint("/photo", i), []byte("a photo"))
	}
}

// neighbour returns another key in the slot of acme.
func (c *uploadCluster) neighbour() string {
	view, err := c.Client.Ring(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 0; ; i++ {
		if view.Slot(keyNumber(i)) == view.Slot([]byte("acme")) {
			return string(keyNumber(i))
		}
	}
}

// TestUploadMeetsMoveAndErasure: an upload that a move cuts off gets no 200, and earlier ones move whole. An erasure leaves no byte of either,
// even if the program has deleted the file.
func TestUploadMeetsMoveAndErasure(t *testing.T) {
	t.Parallel()
	c := startUploads(t, "")
	photo := c.begin("/photo", 5*mebibyte)
	if status := photo.end(); status != http.StatusOK {
		t.Fatal(status)
	}
	moved := c.begin("/moved", 24*mebibyte)
	moved.pass(20 * mebibyte)
	c.awaitWritten(moved, "moved")
	c.nodes[0].StopOrKill()
	c.want("/photo", photo.content)
	if status := moved.end(); status == http.StatusOK {
		t.Error("an upload has succeeded without its node")
	}
	c.nodes[0].Start()
	c.Settle()
	stead(t, c.Cluster, "slots", "check")

	c.want("/photo", photo.content)
	c.send("DELETE", "/photo", nil)
	erased := c.begin("/erased", 24*mebibyte)
	erased.pass(20 * mebibyte)
	var markers []string
	for _, content := range [][]byte{photo.content, moved.content, erased.content} {
		markers = append(markers, string(content[100:132]), string(content[4*mebibyte+100:][:32]))
	}
	for _, dir := range c.dirs {
		wait.For(t, "the upload in a blob", func() bool { return anyFileHas(dir+"/state/blobs", markers[len(markers)-1]) })
	}
	stead(t, c.Cluster, "keys", "delete", "acme", "--erase", "--yes")
	if status := erased.end(); status == http.StatusOK {
		t.Error("an upload has succeeded without its key")
	}
	for _, dir := range c.dirs {
		if found := scanFiles(t, dir, markers...); len(found.files) > 0 {
			t.Errorf("erased bytes are in %v", found.files)
		}
	}
}

func anyFileHas(dir, marker string) bool {
	paths, _ := filepath.Glob(dir + "/*")
	for _, path := range paths {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(marker)) {
			return true
		}
	}
	return false
}

// TestUploadMeetsFullDisk: something else fills a node's disk during an upload. The response is true, and the replicas agree afterwards.
func TestUploadMeetsFullDisk(t *testing.T) {
	t.Parallel()
	c := startUploads(t, "400m")
	stead(t, c.Cluster, "cluster", "set", "disk-margin=off") // on so small a disk, the second upload would not begin
	for node, name := range []string{"primary", "follower"} {
		u := c.begin("/"+name, 24*mebibyte)
		u.pass(18 * mebibyte)
		cluster.FillDisk(t, c.dirs[node])
		ended := make(chan int, 1)
		go func() { ended <- u.end() }()
		wait.For(t, "a response, or the node to notice", func() bool {
			return len(ended) > 0 || strings.Contains(c.nodes[node].Output(), "nearly full")
		})
		cluster.FreeDisk(t, c.dirs[node])
		status := <-ended
		if t.Logf("with a full disk of the %s: %d", name, status); status != http.StatusOK {
			c.send("PUT", "/"+name, u.content)
		}
		c.Settle()
		c.want("/"+name, u.content)
		stead(t, c.Cluster, "slots", "check")
	}
	for _, node := range c.nodes {
		node.StopOrKill() // with its programs, which keep the disk mounted
	}
}
