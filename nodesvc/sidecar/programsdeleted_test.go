//go:build linux

package sidecar

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// openKeeping returns a sidecar on a small disk, where no deleted file expires by itself during a test.
func openKeeping(t *testing.T) perKey {
	useDisk := onSmallDisk(t)
	return openPerKey(t, func(c *Config) {
		useDisk(c)
		c.PerKey.KeepDeleted = time.Hour
	}, "acme")
}

// deleted returns the paths of the deleted files that the store has of a key, with spaces between them.
func (p perKey) deleted(key string) string {
	p.t.Helper()
	var files []api.KeptFile
	body := p.want(p.operate("GET", nodecall.KeyDeletedPath, key, ""), http.StatusOK, "")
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

func (p perKey) keyState(key string) nodesvc.KeyState {
	p.t.Helper()
	state, err := p.sidecar.state().Key(p.slot(key), []byte(key))
	if err != nil {
		p.t.Fatal(err)
	}
	return state
}

func (p perKey) removeFiles(asked api.FileRemoval) response {
	p.t.Helper()
	asked.Key = "acme"
	body, _ := json.Marshal(asked) // it has only texts and switches
	return p.operate("POST", api.NodeKeysPath+keychange.RemoveFilesName, "acme", string(body))
}

// TestFullDiskFreesDeletedFiles, also in the part of its reserve where all other updates are refused.
func TestFullDiskFreesDeletedFiles(t *testing.T) {
	tier.Long(t)
	p := openKeeping(t)
	p.succeed("acme", "/write/photo", photo)
	p.succeed("acme", "/remove/photo", "")
	p.wantDeleted("acme", "photo")
	fillUntil(t, filepath.Join(p.sidecar.env.config.Node.DataDir, "filler"), largeReserve/2)
	wait.For(t, "the photo to be freed", func() bool { return p.keyState("acme").FreeBytes == 0 })
	p.wantDeleted("acme", "")
}

// TestRemoveFilesOnAFullDisk: that cannot be undone, so the request has to allow it.
func TestRemoveFilesOnAFullDisk(t *testing.T) {
	p := openKeeping(t)
	p.succeed("acme", "/write/photo", photo)
	data := p.succeed("acme", "/env/DATA", "")
	p.want(p.removeFiles(api.FileRemoval{Paths: []string{"photo"}, DryRun: true}), http.StatusOK, "kept_until")
	p.enterReserve()

	asked := api.FileRemoval{Paths: []string{"photo"}}
	p.want(p.removeFiles(asked), http.StatusPreconditionFailed, "could not be undone")
	asked.AllowFinal = true
	if body := p.want(p.removeFiles(asked), http.StatusOK, "photo"); strings.Contains(body, "kept_until") {
		t.Error(body)
	}
	p.wantDeleted("acme", "")
	_, err := os.Lstat(filepath.Join(data, "photo"))
	if state := p.keyState("acme"); state.Bytes+state.FreeBytes >= photoSize || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the store has %+v; the directory: %v", state, err)
	}
}
