//go:build linux

package sidecar

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const photoSize = 256 << 10

var photo = strings.Repeat("p", photoSize)

// keepForAnHour lets no deleted file expire by itself during a test.
func keepForAnHour(c *Config) { c.PerKey.KeepDeleted = time.Hour }

// deleted returns the paths of the deleted files that the store has of a key, with spaces between them.
func (p perKey) deleted(key string) string {
	p.t.Helper()
	var files []api.KeptFile
	body := p.want(p.operate("GET", KeyDeletedPath, key, ""), http.StatusOK, "")
	if err := json.Unmarshal([]byte(body), &files); err != nil {
		p.t.Fatal(err)
	}
	var paths []string
	for _, file := range files {
		paths = append(paths, file.File)
	}
	return strings.Join(paths, " ")
}

func (p perKey) wantDeleted(key, want string) {
	p.t.Helper()
	if got := p.deleted(key); got != want {
		p.t.Fatalf("the deleted files of %s are %q, want %q", key, got, want)
	}
}

func (p perKey) writeAndDeletePhoto(key string) {
	p.t.Helper()
	p.succeed(key, "/write/photo", photo)
	p.succeed(key, "/remove/photo", "")
}

func (p perKey) keyState(key string) nodesvc.KeyState {
	p.t.Helper()
	state, err := p.sidecar.state().Key(p.slot(key), []byte(key))
	if err != nil {
		p.t.Fatal(err)
	}
	return state
}

// TestDeletedFilesExpire: that is no write, and it neither stops a program nor wakes a key.
func TestDeletedFilesExpire(t *testing.T) {
	p := openPerKey(t, func(c *Config) {
		keepForAnHour(c)
		c.PerKey.Exclude = []string{"cache"}
	}, "acme", "bob")
	keys := []string{"acme", "bob"}
	for _, key := range keys {
		p.succeed(key, "/write/cache", "warm")
		p.writeAndDeletePhoto(key)
	}
	pid := p.succeed("acme", "/", "")
	p.putToSleep("bob", "text", time.Now())

	p.sidecar.programs().ExpireDeleted(time.Now().Add(50 * time.Minute))
	before := make(map[string]nodesvc.KeyState)
	for _, key := range keys {
		p.wantDeleted(key, "photo")
		before[key] = p.keyState(key)
	}
	wait.For(t, "the files to expire", func() bool { // a sweep leaves out a key that is being audited
		p.sidecar.programs().ExpireDeleted(time.Now().Add(2 * time.Hour))
		return p.deleted("acme") == "" && p.deleted("bob") == ""
	})
	if report := p.sidecar.programs().Report(); report.Awake != 1 {
		t.Errorf("%+v", report)
	}
	for key, was := range before {
		is := p.keyState(key)
		if is.FreeBytes != 0 || is.Bytes != was.Bytes || !is.Written.Equal(was.Written) {
			t.Errorf("%s is %+v, and was %+v", key, is, was)
		}
		p.want(p.send(key, "/read/cache", ""), http.StatusOK, "warm")
		p.succeed(key, "/write/page", "after")
		p.checkStoredPage(key, "after")
	}
	if p.succeed("acme", "/", "") != pid {
		t.Error("the program was started again")
	}
	p.wantNothingSetAside()
}

func (p perKey) checkStoredPage(key, want string) {
	p.t.Helper()
	if got := p.stored(key)["page"]; got != want {
		p.t.Errorf("the page of %s is %q, want %q", key, got, want)
	}
}

// TestShortDiskFreesDeletedFiles, also in its reserve, where other updates are refused.
func TestShortDiskFreesDeletedFiles(t *testing.T) {
	const reserve = 40 << 20
	for name, left := range map[string]uint64{"short": reserve + 5<<20, "reserve": reserve / 2} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			cluster.SmallDisk(t, dir, strconv.Itoa(smallDiskSize))
			p := openPerKey(t, func(c *Config) {
				keepForAnHour(c)
				c.Node.DataDir = dir
				c.Node.DiskReserve = reserve
			}, "acme")
			p.writeAndDeletePhoto("acme")
			p.wantDeleted("acme", "photo")
			fillUntil(t, filepath.Join(dir, "filler"), left)
			wait.For(t, "the photo to be freed", func() bool { return p.keyState("acme").FreeBytes == 0 })
			p.wantDeleted("acme", "")
		})
	}
}

// limitingControl gives all keys a limit of bytes.
type limitingControl struct {
	*takingControl
	bytes int64
}

func (c limitingControl) Register(ctx context.Context, r api.Registration) (api.RegisterResponse, error) {
	got, err := c.takingControl.Register(ctx, r)
	got.Restrictions = &api.Restrictions{Limits: &api.LimitList{Default: api.Limits{Bytes: c.bytes}}}
	return got, err
}

func TestDeletedFilesCountAgainstNoLimit(t *testing.T) {
	const limit = 2 * photoSize
	p := openPerKey(t, func(c *Config) {
		keepForAnHour(c)
		c.Node.ControlPlane = limitingControl{c.Node.ControlPlane.(*takingControl), limit}
	}, "acme")
	for range 4 {
		p.writeAndDeletePhoto("acme")
	}
	if state := p.keyState("acme"); state.Bytes >= photoSize || state.FreeBytes < 4*photoSize {
		t.Errorf("%+v", state)
	}
	p.succeed("acme", "/write/album", photo+photo)
	wait.For(t, "a file that stays to count", func() bool {
		return strings.Contains(p.send("acme", "/write/page", "text").body, string(api.CodeKeyFull))
	})
}

// TestSlowRemovalOfDirectory: the replicas have taken each deletion when the directory itself goes. The files return by themselves.
func TestSlowRemovalOfDirectory(t *testing.T) {
	p := openPerKey(t, keepForAnHour, "acme")
	names := []string{"first", "second"}
	for _, name := range names {
		p.succeed("acme", "/write/"+name, name)
	}
	dir := p.succeed("acme", "/env/DATA", "")
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		p.succeed("acme", "/", "")
	}
	p.wantDeleted("acme", "first second")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		wait.For(t, "the file to return", func() bool { return p.stored("acme")[name] == name })
		wait.For(t, "the program to read it", func() bool { return p.send("acme", "/read/"+name, "").body == name })
	}
	p.wantDeleted("acme", "")
}

// TestDeletedFilesGoWithTheirKey: the next owner of the name cannot get them.
func TestDeletedFilesGoWithTheirKey(t *testing.T) {
	p := openPerKey(t, keepForAnHour, "acme")
	p.writeAndDeletePhoto("acme")
	p.wantDeleted("acme", "photo")
	p.want(p.operate("DELETE", KeyPath, "acme", ""), http.StatusOK, "deleted")
	if state, err := p.sidecar.state().Key(p.slot("acme"), []byte("acme")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the store has %+v, %v", state, err)
	}
	p.want(p.operate("PUT", KeyPath, "acme", ""), http.StatusOK, "created")
	p.wantDeleted("acme", "")
	if state := p.keyState("acme"); state.Bytes+state.FreeBytes >= photoSize {
		t.Errorf("the new key has %+v", state)
	}
}
