//go:build linux

package sidecar

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
)

// beside calls during while an unsafe request for a key is in the service, and returns that request's response.
func (f withFiles) beside(key string, during func()) response {
	entered, done, responded := make(chan struct{}), make(chan struct{}), make(chan response)
	go func() {
		responded <- f.request(key, func() {
			close(entered)
			<-done
		})
	}()
	<-entered
	func() {
		defer close(done)
		during()
	}()
	return <-responded
}

// TestFilesOfBusySecondKey: a response waits for what its request has closed, renamed or removed, although that key has an upload.
func TestFilesOfBusySecondKey(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	at := func(name string) string { return filepath.Join(f.root, name) }
	f.write("outside", "2")
	got := f.beside("bob", func() {
		upload, err := os.Create(at("bob/upload"))
		if err != nil {
			t.Fatal(err)
		}
		defer upload.Close()
		_, _ = upload.WriteString("bytes")
		f.do("ann", func() { f.write("bob/new/letter", "1") })
		f.do("ann", func() { _ = os.Rename(at("outside"), at("bob/moved")) })
		if stored := f.stored("bob"); stored["new/letter"] != "1" || stored["moved"] != "2" {
			t.Errorf("the replicas have %v", stored)
		}
		f.do("ann", func() { _ = os.RemoveAll(at("bob/new")) })
		if stored := f.stored("bob"); stored["new/letter"] != "" {
			t.Errorf("the replicas have %v", stored)
		}
	})
	f.want(got, http.StatusOK, "")
	f.wantStored("bob", map[string]string{"moved": "2", "upload": "bytes"})
}

// TestFilesOfSecondKeysUnderLoad: each key's requests rename files into the directory of the next key, which is busy too.
func TestFilesOfSecondKeysUnderLoad(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	keys := []string{"ann", "bob", "cy", "dora"}
	var running sync.WaitGroup
	for i, key := range keys {
		next := keys[(i+1)%len(keys)]
		running.Go(func() {
			for number := range 10 {
				name := fmt.Sprint("letter", number)
				got := f.request(key, func() {
					f.write(next+"/part", name)
					_ = os.Rename(filepath.Join(f.root, next, "part"), filepath.Join(f.root, next, name))
				})
				if got.status != http.StatusOK || f.stored(next)[name] != name {
					t.Errorf("%s of %s is not replicated: %d %s", name, next, got.status, got.body)
				}
			}
		})
	}
	running.Wait()
	if kept := f.setAside(); kept != "" {
		t.Errorf("%q is set aside", kept)
	}
}

// TestFilesOfOtherNodesUnderLoad: each request fails that may have written the file, and no later one. None learns the other key's name.
func TestFilesOfOtherNodesUnderLoad(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	own, other, away := f.newKey(), f.newKey(), f.newKey()
	f.giveAway(away)
	got := f.beside(other, func() {
		f.want(f.request(own, func() { f.write(away+"/avatar", "face") }), http.StatusInternalServerError, string(api.CodeStateUnusable))
		f.do(own, func() {})
	})
	if got.status != http.StatusInternalServerError || strings.Contains(got.body, f.root) {
		t.Errorf("the other request got %d %s", got.status, got.body)
	}
}

// TestFilesOfSecondKeyInStream: a later piece of a response waits for the files of other keys, too.
func TestFilesOfSecondKeyInStream(t *testing.T) {
	t.Parallel()
	f := openWithFiles(t)
	hasHead := make(chan struct{})
	f.serve("acme", func(conn net.Conn, _ *http.Request) {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nbegun\r\n")
		<-hasHead
		f.write("bob/copy", "1")
		_, _ = io.WriteString(conn, "4\r\ndone\r\n0\r\n\r\n")
	})
	client := request(t, f.sidecar.Addr(), "POST /", "acme", "")
	readUntil(client, "begun")
	close(hasHead)
	readUntil(client, "done")
	f.wantStored("bob", map[string]string{"copy": "1"})
}
