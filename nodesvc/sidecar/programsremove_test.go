//go:build linux

package sidecar

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func (p perKey) removeFiles(asked api.FileRemoval) response {
	p.t.Helper()
	asked.Key = "acme"
	body, _ := json.Marshal(asked) // it has only texts and switches
	return p.operate("POST", api.NodeKeysPath+keychange.RemoveFilesName, "acme", string(body))
}

// TestRemoveFilesAboveTheLimit: neither a dry run nor a refusal stops the program.
func TestRemoveFilesAboveTheLimit(t *testing.T) {
	p := openPerKey(t, func(c *Config) {
		keepForAnHour(c)
		c.Node.ControlPlane = limitingControl{c.Node.ControlPlane.(*takingControl), photoSize}
	}, "acme")
	pid := p.succeed("acme", "/", "")
	p.succeed("acme", "/write/album", photo+photo)
	wait.For(t, "the key to be full", func() bool {
		return strings.Contains(p.send("acme", "/write/page", "text").body, string(api.CodeKeyFull))
	})
	album := []string{"album"}
	p.want(p.removeFiles(api.FileRemoval{Paths: album, DryRun: true}), http.StatusOK, "kept_until")
	p.want(p.removeFiles(api.FileRemoval{Paths: album, Life: "20200101T000000.000000Z"}), http.StatusConflict, "other_life")
	p.want(p.removeFiles(api.FileRemoval{Paths: []string{"album", "typo"}}), http.StatusPreconditionFailed, "nothing was removed")
	p.want(p.removeFiles(api.FileRemoval{Paths: []string{"../data/album"}}), http.StatusBadRequest, "paths")
	if hasEnded(pid) || p.stored("acme")["album"] == "" {
		t.Fatal("the program has ended, or the file has gone")
	}

	p.want(p.removeFiles(api.FileRemoval{Paths: album}), http.StatusOK, "kept_until")
	p.wantDeleted("acme", "album")
	wait.For(t, "a write", func() bool { return p.send("acme", "/write/page", "text").status == http.StatusOK })
	p.wantNothingSetAside()
}

// TestRemoveFilesOnAFullDisk: that cannot be undone, so the request has to allow it.
func TestRemoveFilesOnAFullDisk(t *testing.T) {
	const reserve = 40 << 20
	dir := t.TempDir()
	cluster.SmallDisk(t, dir, strconv.Itoa(smallDiskSize))
	p := openPerKey(t, func(c *Config) {
		keepForAnHour(c)
		c.Node.DataDir = dir
		c.Node.DiskReserve = reserve
	}, "acme")
	p.succeed("acme", "/write/photo", photo)
	data := p.succeed("acme", "/env/DATA", "")
	fillUntil(t, filepath.Join(dir, "filler"), reserve*3/4)
	wait.For(t, "the node to notice", func() bool { return p.sidecar.node.HasFullDisk(p.slot("acme")) })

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
