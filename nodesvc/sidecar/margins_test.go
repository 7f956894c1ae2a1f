//go:build linux

package sidecar

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// The store takes and returns tens of MiB at any moment, so the steps are larger. A large reserve keeps that cheap.
const (
	marginDiskSize = 4096 << 20
	marginReserve  = marginDiskSize - 700<<20
	largeFileSize  = 256 << 20
)

// openWithMargins returns a sidecar on a small disk, with the key acme.
func openWithMargins(t *testing.T) perKey {
	dir := t.TempDir()
	cluster.SmallDisk(t, dir, fmt.Sprint(int64(marginDiskSize), ",nr_inodes=2000"))
	return openPerKey(t, func(c *Config) {
		c.Node.DataDir, c.Node.DiskReserve = dir, marginReserve
		c.Node.ControlPlane = solo.NewStateful(api.StateManaged, func(settings *api.Settings) { settings.DiskMargin = true })
		c.PerKey.Idle = time.Hour // a busy machine can take a minute to fill the disk, and a new process must mean a kill
	}, "acme")
}

// TestMarginsOfRealDisk: its bytes and its inodes count.
func TestMarginsOfRealDisk(t *testing.T) {
	p := openWithMargins(t)
	p.wantKeyFull(fmt.Sprintf("Content-Length: %d\r\n\r\n", largeFileSize))
	create := func(dir string, count int) {
		for i := range count {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("empty", i)), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	create(p.succeed("acme", "/env/DATA", ""), 200)
	p.succeed("acme", "/write/page", "text")
	create(p.sidecar.env.config.Node.DataDir, 1600)
	p.want(p.send("acme", "/write/page", "other"), http.StatusInsufficientStorage, string(api.CodeKeyFull))
}

// TestDeletedOpenFileIsNamed: no walk of a directory finds it.
func TestDeletedOpenFileIsNamed(t *testing.T) {
	tier.Long(t)
	p := openWithMargins(t)
	await := func(state api.SizeState) {
		t.Helper()
		wait.For(t, "the key to be "+string(state), func() bool {
			large := p.sidecar.programs().TooLarge([]byte("acme"))
			return large != nil && large.State == state && large.Cause == api.SizeCauseUnreplicated
		})
	}
	p.succeed("acme", "/ghost/log", fmt.Sprint(largeFileSize))
	await(api.SizeNear)
	fillUntil(t, filepath.Join(p.sidecar.env.config.Node.DataDir, "filler"), marginReserve)
	await(api.SizeKilled)
}
