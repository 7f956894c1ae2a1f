package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// unpack extracts an archive into a temporary directory.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	t.Cleanup(func() { _ = safedir.RemoveAll(dir) }) // sidecars make the directories of releases read-only
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	entries := tar.NewReader(unzipped)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err == nil {
			err = extract(dir, header, entries)
		}
		if err != nil {
			t.Fatalf("%s: %v", archive, err)
		}
	}
}

func extract(dir string, header *tar.Header, content io.Reader) error {
	path := filepath.Join(dir, filepath.FromSlash(header.Name))
	if header.Typeflag == tar.TypeDir {
		return os.MkdirAll(path, 0o700)
	}
	if header.Typeflag == tar.TypeSymlink {
		return os.Symlink(header.Linkname, path)
	}
	if header.Typeflag == tar.TypeLink { // a blob that a log and a store share
		return os.Link(filepath.Join(dir, filepath.FromSlash(header.Linkname)), path)
	}
	if header.Typeflag == tar.TypeChar { // a whiteout in a layer, which needs no privilege
		return syscall.Mknod(path, syscall.S_IFCHR, 0)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, header.FileInfo().Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	for record, value := range header.PAXRecords {
		if name, isAttribute := strings.CutPrefix(record, "SCHILY.xattr."); isAttribute {
			err = errors.Join(err, unix.Setxattr(path, name, []byte(value), 0))
		}
	}
	return errors.Join(err, file.Close(), os.Chtimes(path, header.ModTime, header.ModTime))
}

// readJSON decodes a file with what clients saw of a release.
func readJSON(t *testing.T, path string, seen any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, seen); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

// archiveFlags returns the flags that nodes need for the archive of unpacked files, or nil if the release has none. The nodes must run
// in that directory: the cluster has stored the URL file:///proc/self/cwd/archive.
func archiveFlags(t *testing.T, dir string) []string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(dir, "archive.key")); err != nil {
		return nil
	}
	if runtime.GOOS != "linux" {
		t.Skip("the recorded archive needs Linux")
	}
	return []string{"--archive-key-file", "archive.key"}
}

// server is a process with the address that it listens at.
type server struct {
	*cluster.Process
	address string
}

// startControl starts a control plane of one member and returns once it leads.
func startControl(t *testing.T, dir string, flags ...string) server {
	t.Helper()
	return startControlOf(t, cluster.Binary(t), dir, flags...)
}

func startControlOf(t *testing.T, binary, dir string, flags ...string) server {
	t.Helper()
	address := cluster.FreeAddress(t)
	flags = append([]string{"control", "--name", "c1", "--data-dir", dir, "--listen", address, "--raft-listen", "127.0.0.1:0"}, flags...)
	member := cluster.Run(t, "c1", binary, flags...)
	awaitLeader(t, address)
	return server{member, address}
}

// frequentSnapshots has a member save its state soon after each change.
var frequentSnapshots = []string{"--raft-snapshot-interval", "100ms", "--raft-snapshot-threshold", "1"}

func awaitLeader(t *testing.T, control string) {
	t.Helper()
	wait.For(t, "a leader", func() bool { return get(t, control, "/v1/cluster")["leader"] != nil })
}

// startProxy starts a proxy and returns once it has a ring.
func startProxy(t *testing.T, dir, control string, flags ...string) server {
	t.Helper()
	address, admin := cluster.FreeAddress(t), cluster.FreeAddress(t)
	flags = append([]string{"proxy", "--id", "p1", "--data-dir", dir, "--listen", address, "--admin-listen", admin, "--control", control,
		"--refuse-alarms=false"}, flags...)
	proxy := cluster.Run(t, "p1", cluster.Binary(t), flags...)
	wait.For(t, "the proxy", func() bool { return get(t, admin, "/v1/ring")["version"] != nil })
	return server{proxy, address}
}

// serve runs an HTTP server at an address that is part of the recorded files. If another run of this test uses the
// address, serve waits.
func serve(t *testing.T, address string, handler http.HandlerFunc) {
	t.Helper()
	var listener net.Listener
	wait.For(t, "a listener at "+address, func() (ok bool) {
		var err error
		listener, err = net.Listen("tcp", address)
		return err == nil
	})
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// receiveEvents accepts the events of a webhook and passes on their ids.
func receiveEvents(t *testing.T, webhook string) <-chan string {
	t.Helper()
	parsed, err := url.Parse(webhook)
	if err != nil {
		t.Fatal(err)
	}
	ids := make(chan string, 1000)
	serve(t, parsed.Host, func(w http.ResponseWriter, r *http.Request) {
		var event struct{ ID string }
		if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
			t.Errorf("a webhook's body: %v", err)
		}
		ids <- event.ID
	})
	return ids
}

// response is an HTTP response with its body.
type response struct {
	status int
	header http.Header
	body   []byte
}

var httpClient = &http.Client{Timeout: cluster.Timeout}

// send sends a request; headers are pairs of name and value. The status is 0 if there is no response.
func send(t *testing.T, method, target string, body []byte, headers ...string) response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, target, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	request.Host = request.Header.Get("Host")
	got, err := httpClient.Do(request)
	if err != nil {
		return response{body: []byte(err.Error())}
	}
	defer got.Body.Close()
	content, err := io.ReadAll(got.Body)
	if err != nil {
		return response{body: []byte(err.Error())}
	}
	return response{got.StatusCode, got.Header, content}
}

// get fetches a JSON object. It is empty if there is none.
func get(t *testing.T, address, path string) (found object) {
	t.Helper()
	if got := send(t, "GET", "http://"+address+path, nil); got.status == http.StatusOK {
		if err := json.Unmarshal(got.body, &found); err != nil {
			t.Fatalf("GET %s: %v", path, err)
		}
	}
	return found
}

// stead runs a command of today's binary and returns its output.
func stead(t *testing.T, args ...string) []byte {
	t.Helper()
	return run(t, cluster.Binary(t), args...)
}

func run(t *testing.T, binary string, args ...string) []byte {
	t.Helper()
	var stdout, stderr bytes.Buffer
	command := exec.Command(binary, args...)
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Run(); err != nil {
		t.Fatalf("stead %v: %v\n%s%s", args, err, &stdout, &stderr)
	}
	return stdout.Bytes()
}
