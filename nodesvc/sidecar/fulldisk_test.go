//go:build linux

package sidecar

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	smallDiskSize = 400 << 20
	largeReserve  = 300 << 20
	photoSize     = 256 << 10
)

var photo = strings.Repeat("p", photoSize)

func onSmallDisk(t *testing.T) func(*Config) {
	dir := t.TempDir()
	cluster.SmallDisk(t, dir, strconv.Itoa(smallDiskSize))
	return func(c *Config) { c.Node.DataDir, c.Node.DiskReserve = dir, largeReserve }
}

// fillUntil grows a file until its disk has so many bytes left. It measures after each piece, because the store takes space meanwhile.
func fillUntil(t *testing.T, path string, left uint64) {
	t.Helper()
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	const piece = 1 << 20
	for size := int64(0); ; size += piece {
		free, _, err := durable.DiskSpace(path)
		if err != nil {
			t.Fatal(err)
		}
		if free <= left {
			return
		}
		if err := syscall.Fallocate(int(file.Fd()), 0, size, piece); err != nil {
			t.Fatal(err)
		}
	}
}

func (p perKey) enterReserve() {
	fillUntil(p.t, filepath.Join(p.sidecar.env.config.Node.DataDir, "filler"), largeReserve*4/5)
	wait.For(p.t, "the disk to count as full", func() bool { return p.sidecar.node.HasFullDisk(p.slot("acme")) })
}

// TestProgramsOnFullDisk: a key is placed and read although its program writes at its start. Files and keys can be deleted.
func TestProgramsOnFullDisk(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, onSmallDisk(t), "acme")
	p.succeed("acme", "/write/page", photo)
	dir := p.succeed("acme", "/env/DATA", "")
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	if differed, err := p.sidecar.auditor().Check(t.Context(), p.slot("acme")); len(differed) > 0 || err != nil {
		t.Fatal(differed, err)
	}
	wait.For(t, "the directory to go", func() bool {
		p.sidecar.programs().EvictCold(time.Now().AddDate(0, 0, 8))
		_, err := os.Stat(dir)
		return err != nil
	})
	p.enterReserve()
	p.want(p.send("acme", "/write/other", photo), http.StatusInsufficientStorage, string(api.CodeStorageFull))
	if p.want(p.sendAs(http.MethodGet, "acme", "/read/page", nil), http.StatusOK, "") != photo {
		t.Error("the page differs")
	}
	p.want(p.sendAs(http.MethodDelete, "acme", "/remove/page", nil), http.StatusOK, "")
	if _, isLeft := p.stored("acme")["page"]; isLeft {
		t.Error("the page is left")
	}
	p.want(p.operate("DELETE", nodecall.KeyPath, "acme", ""), http.StatusOK, "deleted")
}

// TestDeletionsOnFullDisk: neither an idle socket nor a last copy that finds no room is in the way.
func TestDeletionsOnFullDisk(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, onSmallDisk(t), "acme")
	conn, err := net.Dial("tcp", p.sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /echo HTTP/1.1\r\nHost: a\r\n%s: acme\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", api.HeaderKey)
	if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(response, err)
	}
	p.enterReserve()
	got, _ := try(http.MethodDelete, p.sidecar.Addr(), "/write/tombstone", nil)
	p.want(got, http.StatusOK, "")
	if _, isStored := p.stored("acme")["tombstone"]; !isStored {
		t.Error("the write of the DELETE is not stored")
	}

	store, slot, key := p.sidecar.state(), p.slot("lost"), []byte("lost")
	dirs := localdirs.Set{Config: localdirs.Config{Root: filepath.Join(p.sidecar.env.config.Node.DataDir, localdirs.RootName), Store: store}}
	if err := errors.Join(localdirs.MakeOwn(dirs.DataOf(slot, key)), store.NoteDamage(slot)); err != nil {
		t.Fatal(err)
	}
	store.AcceptDamage(slot)
	if !dirs.IsLastCopy(slot, key) {
		t.Fatal("the directory is no last copy")
	}
	got = p.operate("DELETE", nodecall.KeyPath, "lost", "")
	if dirs.HasData(slot, key) {
		t.Error("the last copy is left:", got)
	}
}

// TestFullDiskSparesThePrograms: after one write was undone, the next ones do not reach the program until there is room.
func TestFullDiskSparesThePrograms(t *testing.T) {
	p := openPerKey(t, onSmallDisk(t), "acme")
	p.succeed("acme", "/write/page", "text")
	p.enterReserve()
	p.want(p.send("acme", "/write/other", photo), http.StatusInsufficientStorage, string(api.CodeStorageFull))
	pid := p.want(p.sendAs(http.MethodGet, "acme", "/", nil), http.StatusOK, "")
	for range 3 {
		p.want(p.send("acme", "/write/other", photo), http.StatusInsufficientStorage, string(api.CodeStorageFull))
	}
	p.want(p.sendAs(http.MethodDelete, "acme", "/remove/page", nil), http.StatusOK, "")

	if err := os.Remove(filepath.Join(p.sidecar.env.config.Node.DataDir, "filler")); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the disk to have room", func() bool { return !p.sidecar.node.HasFullDisk(p.slot("acme")) })
	p.succeed("acme", "/write/other", photo)
	p.want(p.sendAs(http.MethodGet, "acme", "/", nil), http.StatusOK, pid)
}

// TestServiceOnFullDisk: with --sqlite and --files, a DELETE can write, and any request can remove files.
func TestServiceOnFullDisk(t *testing.T) {
	tier.Long(t)
	f := withFiles{t: t, root: t.TempDir()}
	f.gated = openGated(t, keepers{sqlite: true}, onSmallDisk(t), func(c *Config) { c.Files = f.root + "/{key}/" })
	f.do("acme", func() {
		f.insert(t, "acme")
		f.write("acme/photo", photo)
		f.write("acme/note", "text")
	})
	f.enterReserve()
	f.want(f.request("acme", func() { f.insert(t, "acme") }), http.StatusInsufficientStorage, string(api.CodeStorageFull))
	f.serve("acme", func(conn net.Conn, _ *http.Request) {
		f.insert(t, "acme")
		_, _ = io.WriteString(conn, emptyResponse)
	})
	got, _ := try(http.MethodDelete, f.sidecar.Addr(), "/", nil)
	f.want(got, http.StatusOK, "")
	f.do("acme", func() { _ = os.Remove(f.root + "/acme/photo") })
	f.wantStored("acme", map[string]string{"note": "text"})
	f.do("acme", func() { _ = os.Remove(f.database("acme")) })
}

// TestUploadAboveLimit: the program keeps running, and its key can write.
func TestUploadAboveLimit(t *testing.T) {
	const limit = 2 << 20
	p := openPerKey(t, nil, "acme")
	p.sidecar.node.Restrictions.Replace(&api.Restrictions{Limits: &api.LimitList{Default: api.Limits{Bytes: limit}}}, p.sidecar.env.logger)
	pid, video := p.succeed("acme", "/", ""), strings.Repeat("x", limit+1)
	p.wantKeyFull(fmt.Sprintf("Content-Length: %d\r\n\r\n", len(video)))
	p.wantKeyFull(fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(video), video))
	p.succeed("acme", "/write/page", video[:limit*3/4])
	p.want(p.send("acme", "/", ""), http.StatusOK, pid)
}

// wantKeyFull sends a PUT that ends with some text. http.Transport would report a failed write in place of the early response.
func (p perKey) wantKeyFull(rest string) {
	p.t.Helper()
	conn, err := net.Dial("tcp", p.sidecar.Addr())
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	_, _ = fmt.Fprintf(conn, "PUT / HTTP/1.1\r\nHost: acme\r\n%s: acme\r\n%s", api.HeaderKey, rest)
	got, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		p.t.Fatal(err)
	}
	body, _ := io.ReadAll(got.Body)
	p.want(response{status: got.StatusCode, body: string(body)}, http.StatusInsufficientStorage, string(api.CodeKeyFull))
}
