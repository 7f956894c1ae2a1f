//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var powerCuts = flag.Int("power-cuts", 3, "how often TestLossOfPower cuts the power")

// volatileDisk is an ext4 file system that can lose what was not synced.
type volatileDisk struct {
	t          *testing.T
	image, dir string
}

func newVolatileDisk(t *testing.T) *volatileDisk {
	d := &volatileDisk{t: t, image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	if output, err := exec.Command("mkfs.ext4", "-q", d.image, "4G").CombinedOutput(); err != nil {
		t.Skipf("cannot make a file system here: %v %s", err, output)
	}
	if err := d.mount(); err != nil {
		t.Skipf("cannot mount a file system here: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(d.dir, syscall.MNT_DETACH) })
	return d
}

func (d *volatileDisk) mount() error {
	if output, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// cutPower stops the file system at once. It writes neither data nor its journal.
func (d *volatileDisk) cutPower() {
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	dir, err := os.Open(d.dir)
	if err == nil {
		defer dir.Close()
		err = unix.IoctlSetPointerInt(int(dir.Fd()), shutDown, withoutFlush)
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// remount mounts a copy of the image. Any mount namespace that was made meanwhile keeps the stopped file system alive, and the same image
// would lead to that one.
func (d *volatileDisk) remount() {
	wait.NoError(d.t, func() error { return syscall.Unmount(d.dir, 0) })
	next := d.image + ".next"
	if err := errors.Join(exec.Command("cp", "--sparse=always", d.image, next).Run(), os.Rename(next, d.image), d.mount()); err != nil {
		d.t.Fatal(err)
	}
}

// unsyncedTenant is a key of testdata/unsynced.py.
type unsyncedTenant struct {
	key, url string
	sent     int   // the number of the last row
	acked    []int // or read
}

func (u *unsyncedTenant) insert(ctx context.Context, size int) bool {
	u.sent++
	response, err := try(ctx, http.MethodPost, u.url, fmt.Appendf(nil, "[%d, %d]", u.sent, size))
	if err != nil || response.status != http.StatusOK {
		return false
	}
	u.acked = append(u.acked, u.sent)
	return true
}

func (u *unsyncedTenant) verify(t *testing.T) {
	var got struct {
		Check string
		Rows  []int
	}
	wait.NoError(t, func() error {
		response, err := try(t.Context(), http.MethodGet, u.url, nil)
		if err == nil && (response.status != http.StatusOK || json.Unmarshal(response.body, &got) != nil) {
			err = fmt.Errorf("%s: %d %s", u.key, response.status, response.body)
		}
		return err
	})
	lost := slices.DeleteFunc(u.acked, func(number int) bool { return slices.Contains(got.Rows, number) })
	if u.acked = got.Rows; got.Check != "ok" || len(lost) > 0 {
		t.Fatalf("%s: the check says %q, and these rows are lost: %v", u.key, got.Check, lost)
	}
}

// isWholeIn reports whether a copy of the service's files, without Stead, has all acknowledged rows.
func (u *unsyncedTenant) isWholeIn(files string) bool {
	path := filepath.Join(files, u.key+".db")
	output, err := exec.Command("sqlite3", path, "SELECT max(number) >= "+fmt.Sprint(slices.Max(u.acked))+" FROM row").Output()
	return err == nil && strings.TrimSpace(string(output)) == "1"
}

// TestLossOfPower: a service need not sync its databases. The only replica loses power under load, so that its files lack commits or are
// damaged. Afterwards they are sound, and have every acknowledged row.
func TestLossOfPower(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	disk, bootID, upstream := newVolatileDisk(t), filepath.Join(t.TempDir(), "boot_id"), cluster.FreeAddress(t)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged,
		ControlArgs: append([]string{"--keys", "path:/{key}"}, planAtOnce...)})
	files := filepath.Join(disk.dir, "files")
	boot := func(number int) {
		if err := os.WriteFile(bootID, fmt.Appendln(nil, "boot", number), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	boot(0)
	sidecar := cluster.Run(t, "n1", "unshare", "--mount", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, bootID,
		cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--health", "",
		"--data-dir", filepath.Join(disk.dir, "stead"), "--sqlite", filepath.Join(files, "{key}.db"), "--upstream", upstream,
		"--", "python3", "testdata/unsynced.py", port(upstream), files)
	var tenants []*unsyncedTenant
	for _, settings := range []string{"WAL-OFF", "WAL-NORMAL", "TRUNCATE-OFF"} {
		for _, size := range []int{100, 5 << 20} { // large ones are not compared whenever they are opened
			key := fmt.Sprint(settings, "-", size)
			u := &unsyncedTenant{key: key, url: "http://" + c.ProxyAddrs[0] + "/" + key}
			wait.For(t, "the first row of "+key, func() bool { return u.insert(t.Context(), size) })
			tenants = append(tenants, u)
		}
	}
	behind := 0
	for cut := range *powerCuts {
		stopWriting := writeUnsynced(t, tenants, disk, cut)
		sidecar.Pause() // first: a sync that is in progress when ext4 shuts down can succeed, although its data is lost
		disk.cutPower()
		sidecar.Kill()
		stopWriting()
		disk.remount()
		copied := t.TempDir()
		if err := os.CopyFS(copied, os.DirFS(files)); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		boot(cut + 1)
		sidecar.Start()
		for _, u := range tenants {
			if !u.isWholeIn(copied) {
				behind++
			}
			u.verify(t)
		}
	}
	t.Logf("%d of %d files were behind or damaged", behind, *powerCuts*len(tenants))
	if behind == 0 {
		t.Error("the disk has lost nothing")
	}
}

// writeUnsynced returns while all tenants write. By the number of the cut, the disk was synced never, early, or at the last moment.
func writeUnsynced(t *testing.T, tenants []*unsyncedTenant, disk *volatileDisk, cut int) (stop func()) {
	var writers sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	for _, u := range tenants {
		writers.Go(func() {
			for range 500 {
				if ctx.Err() == nil {
					u.insert(ctx, 1000)
				}
			}
		})
	}
	for step := range 2 {
		time.Sleep(700 * time.Millisecond)
		if step+1 == cut%3 {
			_ = exec.Command("sync", "--file-system", disk.dir).Run() // without it, the cut is only another one
		}
	}
	return func() { cancel(); writers.Wait() }
}
