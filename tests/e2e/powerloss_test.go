//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var powerCuts = flag.Int("power-cuts", 3, "how often TestLossOfPower cuts the power")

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
	tier.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	disk, upstream := cluster.NewVolatileDisk(t), cluster.FreeAddress(t)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged,
		ControlArgs: append([]string{"--keys", "path:/{key}"}, planAtOnce...)})
	files := filepath.Join(disk.Dir, "files")
	sidecar := c.Run(t, "n1", "sh", disk.Booted(cluster.Binary(t),
		"sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--health", "",
		"--data-dir", filepath.Join(disk.Dir, "stead"), "--sqlite", filepath.Join(files, "{key}.db"), "--upstream", upstream,
		"--", "python3", "testdata/unsynced.py", port(upstream), files)...)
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
		disk.CutPower()
		sidecar.Kill()
		stopWriting()
		disk.Remount()
		copied := t.TempDir()
		if err := os.CopyFS(copied, os.DirFS(files)); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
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
func writeUnsynced(t *testing.T, tenants []*unsyncedTenant, disk *cluster.VolatileDisk, cut int) (stop func()) {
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
			disk.Sync()
		}
	}
	return func() { cancel(); writers.Wait() }
}
