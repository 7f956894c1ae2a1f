//go:build linux

package sidecar

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const emptyResponse = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"

// withFiles is a sidecar with --sqlite and --files. It has the requests of perKey.
type withFiles struct {
	perKey
	root  string
	clock *pausingClock // by which stray removals age
}

// pausingClock leaves out the time during which it is paused. So a test can remove the root as slowly as it likes.
type pausingClock struct {
	mu       sync.Mutex
	pausedAt time.Time // zero: it runs
	behind   time.Duration
}

func (c *pausingClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.pausedAt, time.Now()).Add(-c.behind)
}

// pause stops the clock until the first call of resume.
func (c *pausingClock) pause() (resume func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pausedAt = time.Now()
	return sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.behind, c.pausedAt = c.behind+time.Since(c.pausedAt), time.Time{}
	})
}

// openWithFiles starts with some files below the root. Without any, the root is on a mount of its own.
func openWithFiles(t *testing.T, names ...string) withFiles {
	f := withFiles{perKey{t: t}, filepath.Join(t.TempDir(), "uploads"), new(pausingClock)}
	if other, err := os.MkdirTemp("/dev/shm", "stead"); err == nil && len(names) == 0 { // nothing can be renamed from --data-dir to there
		t.Cleanup(func() { _ = os.RemoveAll(other) })
		f.root = filepath.Join(other, "uploads")
	}
	for _, name := range names {
		f.write(name, "old")
	}
	f.gated = openGated(t, keepers{sqlite: true}, func(c *Config) { c.Files, c.removalClock = f.root+"/{key}/", f.clock.now })
	return f
}

func (f withFiles) write(name, content string) {
	path := filepath.Join(f.root, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		f.t.Error(err)
	}
}

// request has the service do something in a request for a key.
func (f withFiles) request(key string, do func()) response {
	f.serve(key, func(conn net.Conn, _ *http.Request) {
		do()
		_, _ = io.WriteString(conn, emptyResponse)
	})
	return f.send(key, "/", "")
}

func (f withFiles) do(key string, do func()) {
	f.t.Helper()
	f.want(f.request(key, do), http.StatusOK, "")
}

func (f withFiles) has(key string) bool {
	return f.operate("GET", nodecall.KeyFilesPath, key, "").status == http.StatusOK
}

func (f withFiles) wantStored(key string, want map[string]string) {
	f.t.Helper()
	if got := f.stored(key); !maps.Equal(got, want) {
		f.t.Errorf("the replicas have %v of %s, want %v", got, key, want)
	}
}

func (f withFiles) awaitFile(name, want string) {
	f.t.Helper()
	wait.For(f.t, name, func() bool {
		content, _ := os.ReadFile(filepath.Join(f.root, name))
		return string(content) == want
	})
}

// setAside returns the contents of the files that were set aside.
func (f withFiles) setAside() (contents string) {
	paths, _ := filepath.Glob(filepath.Join(f.sidecar.env.config.Node.DataDir, asideDir, "*"))
	for _, path := range paths {
		content, _ := os.ReadFile(path)
		contents += string(content)
	}
	return contents
}

// giveAway is takeAway, also in the ring.
func (f withFiles) giveAway(key string) {
	f.takeAway(f.t, key)
	if err := f.control.Reassign(f.slot(key)); err != nil {
		f.t.Fatal(err)
	}
}

// TestFilesAreReplicated: before the response, also those of another key; those of a job soon; and before the rows that follow them.
func TestFilesAreReplicated(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/a/photo", "1"); f.write("bob/copy", "2") })
	f.wantStored("acme", map[string]string{"a/": "", "a/photo": "1"})
	f.wantStored("bob", map[string]string{"copy": "2"})

	f.write("carl/report", "3")
	wait.For(t, "a job's file", func() bool { return f.has("carl") && f.stored("carl")["report"] == "3" })

	f.do("dora", func() {
		f.write("dora/scan", "4")
		f.insert(t, "dora")
		f.want(f.send("eve", "/", ""), http.StatusNoContent, "") // a response may replicate the row
		if awaitInService(t, "the row", func() bool { return f.isReplicated("dora") }); !f.has("dora") {
			t.Error("a row is replicated without its file")
		}
	})

	f.do("acme", func() { _ = os.RemoveAll(filepath.Join(f.root, "acme")) })
	if f.has("acme") || f.has("eve") || f.setAside() != "" {
		t.Errorf("keys without files have some, or %q is set aside", f.setAside())
	}
	if err := f.sidecar.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(f.root, "eve")); err == nil {
		t.Error("a key without files has left a directory")
	}
}

// TestLateWriteOfUnfinishedRequest: the service may still work on a request that it has not answered, so another one does not fail.
func TestLateWriteOfUnfinishedRequest(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	own, away := f.newKey(), f.newKey()
	f.serve(away, func(conn net.Conn, _ *http.Request) { _ = conn.Close() })
	f.send(away, "/", "")
	f.giveAway(away)
	f.do(own, func() { f.write(away+"/avatar", "face") })
}

// TestFilesOfOtherNodes: the request that writes them fails, and the bytes are kept. An open file stays until it is closed.
func TestFilesOfOtherNodes(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	own, away := f.newKey(), f.newKey()
	var log *os.File
	f.do(away, func() { log, _ = os.Create(filepath.Join(f.root, away, "log")) })
	defer log.Close()
	f.giveAway(away)
	f.want(f.request(own, func() { f.write(away+"/avatar", "face") }), http.StatusInternalServerError, string(api.CodeStateUnusable))
	if _, err := log.WriteString(" and line"); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "a warning", func() bool {
		report := f.sidecar.warnings().Report()
		return report != nil && len(report.Examples) == 2
	})
	if _, err := os.Stat(log.Name()); err != nil || log.Close() != nil {
		t.Fatalf("the open file is gone: %v", err)
	}
	wait.For(t, "the log to be set aside", func() bool { return f.setAside() == "face and line" })
}

// TestFilesOutliveTheirRoot: if the directory of all keys vanishes, the service has not deleted them.
func TestFilesOutliveTheirRoot(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/photo", "1") })
	resume := f.clock.pause()
	err := os.RemoveAll(f.root)
	if resume(); err != nil {
		t.Fatal(err)
	}
	f.awaitFile("acme/photo", "1")
	f.do("acme", func() { f.write("acme/second", "2") })
	f.wantStored("acme", map[string]string{"photo": "1", "second": "2"})
}

// TestFilesOutliveTheirRootUnderLoad: a response does not hurry a removal that it has not made.
func TestFilesOutliveTheirRootUnderLoad(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/photo", "1") })
	f.serve("bob", func(conn net.Conn, _ *http.Request) {
		_ = os.RemoveAll(filepath.Join(f.root, "acme")) // as rm -r of the root begins
		_, _ = io.WriteString(conn, emptyResponse)
	})
	resume := f.clock.pause()
	defer resume() // if the test fails
	if got := readUntil(request(t, f.sidecar.Addr(), "GET /", "bob", ""), "\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 200") {
		t.Errorf("the request of another key got %q", got)
	}
	f.wantStored("acme", map[string]string{"photo": "1"})
	_ = os.RemoveAll(f.root)
	resume()
	f.awaitFile("acme/photo", "1")
	f.wantStored("acme", map[string]string{"photo": "1"})
}

// TestFilesDeletedJustBeforeTheirRoot: a request seems to explain the deletion, so the file is kept only once the root has gone.
func TestFilesDeletedJustBeforeTheirRoot(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/photo", "a face") })
	f.do("acme", func() { _ = os.Remove(filepath.Join(f.root, "acme/photo")) })
	if kept := f.setAside(); kept != "" {
		t.Errorf("%q is set aside", kept)
	}
	_ = os.Rename(f.root, f.root+".old")
	wait.For(t, "the photo to be set aside", func() bool { return strings.Contains(f.setAside(), "a face") })
}

// TestFilesLostWithTheirRoot: a request whose file has vanished fails, and its row is not replicated.
func TestFilesLostWithTheirRoot(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	got := f.request("acme", func() {
		f.write("acme/photo", "1")
		_ = os.Rename(f.root, f.root+".old")
		f.insert(t, "acme")
	})
	if got.status == http.StatusOK || f.isReplicated("acme") {
		t.Errorf("got %d %s; the row is replicated: %v", got.status, got.body, f.isReplicated("acme"))
	}
}

// TestFilesSetAsideEarly: a request that continues after its writes were set aside fails, too, and so does its row.
func TestFilesSetAsideEarly(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := openWithFiles(t)
	own, away := f.newKey(), f.newKey()
	f.want(f.request(own, func() {
		f.write(own+"/photo", "1")
		_ = os.Symlink(t.TempDir(), filepath.Join(f.root, own, "outside"))
		awaitInService(t, "the photo to be set aside", func() bool { return f.setAside() == "1" })
		f.insert(t, own)
	}), http.StatusInternalServerError, "outside")
	if f.isReplicated(own) {
		t.Error("a row is replicated without its file")
	}

	f.giveAway(away)
	f.want(f.request(own, func() {
		f.write(away+"/avatar", "face")
		awaitInService(t, "the avatar to be set aside", func() bool { return strings.Contains(f.setAside(), "face") })
	}), http.StatusInternalServerError, "another node")
}

// TestFilesOfAJobFailNoRequest: a job that goes on after its key has left is not the fault of the request that happens to be there.
func TestFilesOfAJobFailNoRequest(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	own, away := f.newKey(), f.newKey()
	f.giveAway(away)
	f.write(away+"/first", "1")
	wait.For(t, "the file to be set aside", func() bool { return f.setAside() == "1" })
	f.do(own, func() { f.write(away+"/second", "2") })
}

// TestFilesAfterInterimResponse: the final response waits for the files of other keys, too.
func TestFilesAfterInterimResponse(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	hasHints := make(chan struct{})
	f.serve("acme", func(conn net.Conn, _ *http.Request) {
		_, _ = io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\n\r\n")
		<-hasHints
		f.write("bob/copy", "1")
		_, _ = io.WriteString(conn, emptyResponse)
	})
	client := request(t, f.sidecar.Addr(), "POST /", "acme", "")
	interim := readUntil(client, "\r\n\r\n")
	close(hasHints)
	if final := readUntil(client, "\r\n\r\n"); !strings.HasPrefix(interim, "HTTP/1.1 103") || !strings.HasPrefix(final, "HTTP/1.1 200") {
		t.Fatalf("the client got %q, then %q", interim, final)
	}
	f.wantStored("bob", map[string]string{"copy": "1"})
}

// TestFilesDirectoryRemoved: a service may remove a key's directory while other requests of the key come.
func TestFilesDirectoryRemoved(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/photo", "1") })
	f.do("acme", func() {
		_ = os.RemoveAll(filepath.Join(f.root, "acme"))
		f.do("acme", func() { f.write("acme/next", "2") })
	})
	f.wantStored("acme", map[string]string{"next": "2"})
}

// TestFilesDirectoryRemovedWithoutRequest: a job may have meant it, so the replicas follow. It may be a mistake, so the node keeps the files.
func TestFilesDirectoryRemovedWithoutRequest(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.do("acme", func() { f.write("acme/a/photo", "a face") })
	time.Sleep(time.Second) // for a moment after a request, the service counts as still at work
	resume := f.clock.pause()
	err := os.RemoveAll(filepath.Join(f.root, "acme"))
	if resume(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the removal to be replicated", func() bool { return !f.has("acme") })
	if kept := f.setAside(); kept != "a face" {
		t.Errorf("%q is set aside", kept)
	}
	if f.sidecar.warnings().Report() == nil {
		t.Error("the operator is not told")
	}
}

// TestFilesBesideTheirDatabases: a file where the directory above a key's could be is not that of a key.
func TestFilesBesideTheirDatabases(t *testing.T) {
	t.Parallel()
	f := withFiles{t: t}
	f.gated = openGated(t, keepers{sqlite: true}, func(c *Config) { c.Files = filepath.Dir(c.SQLite) + "/{key}/media/" })
	f.root = f.directory
	f.do("acme", func() { f.write("acme/media/photo", "1"); f.insert(t, "acme") })
	f.wantStored("acme", map[string]string{"photo": "1"})
}

// TestFilesUnderLoad: requests and a job write to one key at the same time.
func TestFilesUnderLoad(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	upload := func(name string) {
		f.write("acme/"+name+".part", name)
		if err := os.Rename(filepath.Join(f.root, "acme", name+".part"), filepath.Join(f.root, "acme", name)); err != nil {
			t.Error(err)
		}
	}
	f.serve("acme", func(conn net.Conn, r *http.Request) {
		upload(r.URL.Path[1:])
		_, _ = io.WriteString(conn, emptyResponse)
	})
	var running sync.WaitGroup
	for client := range 4 {
		running.Go(func() {
			for i := range 10 {
				name := fmt.Sprint(client, "-", i)
				if got := f.send("acme", "/"+name, ""); got.status != http.StatusOK || f.stored("acme")[name] != name {
					t.Errorf("%s is not replicated: %d %s", name, got.status, got.body)
				}
				upload(name + ".small")
			}
		})
	}
	running.Wait()
	f.do("acme", func() {})
	if stored := f.stored("acme"); len(stored) != 80 || f.setAside() != "" {
		t.Errorf("the replicas have %v, and %q is set aside", stored, f.setAside())
	}
}

// TestFilesThatCannotBeReplicated: the response names the path, and the other writes are kept.
func TestFilesThatCannotBeReplicated(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	f.want(f.request("acme", func() {
		f.write("acme/photo", "1")
		_ = os.Symlink(t.TempDir(), filepath.Join(f.root, "acme/outside"))
	}), http.StatusInternalServerError, "acme/outside")
	if f.do("acme", func() {}); f.has("acme") || f.setAside() != "1" {
		t.Errorf("%q is set aside", f.setAside())
	}
	if err := os.Symlink(t.TempDir(), filepath.Join(f.root, "bob")); err != nil {
		t.Fatal(err)
	}
	f.want(f.request("bob", func() {}), http.StatusInternalServerError, "no directory")
	f.want(f.request("..", func() {}), http.StatusBadRequest, "name")
}

// TestFilesFromBefore: the key's node replicates a directory that the cluster lacks. An import replaces it only if asked.
func TestFilesFromBefore(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t, "acme/photo")
	wait.For(t, "the directory", func() bool { return f.has("acme") })
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	if err := errors.Join(writer.WriteHeader(&tar.Header{Name: "new", Mode: 0o644}), writer.Close()); err != nil {
		t.Fatal(err)
	}
	f.want(f.operate("PUT", nodecall.KeyFilesPath, "acme", archive.String()), http.StatusPreconditionFailed, "exists")
	f.wantStored("acme", map[string]string{"photo": "old"})
	f.want(f.operate("PUT", nodecall.KeyFilesPath, "acme&replace=true", archive.String()), http.StatusOK, "replaced")
	f.do("acme", func() { f.write("acme/next", "1") })
	f.wantStored("acme", map[string]string{"new": "", "next": "1"})
}

func TestFilesPatterns(t *testing.T) {
	f := func(databases, files, want string) {
		t.Helper()
		config := testConfig(solo.NewStateful(api.StateManaged), "127.0.0.1:1")
		config.Node.DataDir, config.SQLite, config.Files, config.Caches = "/srv/n1", databases, files, new(false)
		if err := config.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s beside %s: %v, want %q", files, databases, err, want)
		}
	}
	f("/d/{key}.db", "/d/uploads/{key}/", "")
	f("/d/{key}/*.db", "/d/{key}/media", "")
	f("/d/{key}.db", "/d/files-{key}/", "")
	f("/d/{key}.db", "/d/{key}/", "covers databases")
	f("/d/{key}/app.db", "/d/{key}/", "covers databases")
	f("/d/{key}.db", "/srv/{key}/", "own files")
	f("/d/{key}.db", "{key}/", "every directory")
	f("/d/{key}.db", "/d/uploads/", "once")
	f("/d/{key}.db", "/u/{key}/*.png", "special")
	f("", "/u/{key}/", "needs --sqlite")
}
