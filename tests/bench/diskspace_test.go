//go:build bench && linux

package bench

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	spaceStead  = flag.String("space-stead", "", "another build of stead to measure")
	spaceRounds = flag.Int("space-rounds", 8, "how often each value is written")
)

const (
	spaceKeys    = 16_000
	spaceValue   = 8 << 10 // bytes
	spaceWriters = 8
)

// spaceTimes are when the disk space is measured after all values were deleted.
var spaceTimes = []time.Duration{10 * time.Second, 30 * time.Second, time.Minute, 90 * time.Second, 2 * time.Minute, 3 * time.Minute}

// TestDiskSpace measures how much disk the nodes use while the same keys are written again and again, and after they are deleted.
func TestDiskSpace(t *testing.T) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2, Binary: *spaceStead})
	store := newKV(c.ProxyAddrs[0])
	var table figures
	table.add("after", "disk of all nodes, MB", "of it the logs", "written to disk, MB", "CPU of the nodes, s")
	add := func(after any) {
		done := workOf(t, c.Nodes...)
		all, logs := int64(0), int64(0)
		for i := range c.Nodes {
			all += diskUsed(c.Dir(fmt.Sprint("n", i+1)))
			logs += diskUsed(filepath.Join(c.Dir(fmt.Sprint("n", i+1)), "log"))
		}
		table.add(after, all>>20, logs>>20, done.written>>20, fmt.Sprintf("%.1f", done.cpu.Seconds()))
		t.Log(table.rows[len(table.rows)-1])
	}
	for round := range *spaceRounds {
		forEachKey(t, func(ctx context.Context, key string) error {
			value := make([]byte, spaceValue)
			_, _ = rand.Read(value) // never fails
			return store.put(ctx, key, value)
		})
		add(fmt.Sprintf("%d MB were written", (round+1)*spaceKeys*spaceValue>>20))
	}
	forEachKey(t, func(ctx context.Context, key string) error {
		_, err := store.do(ctx, http.MethodDelete, key, nil)
		return err
	})
	deleted := time.Now()
	add("all was deleted")
	for _, after := range spaceTimes {
		time.Sleep(time.Until(deleted.Add(after)))
		add(fmt.Sprintf("%v more", after))
	}
	table.print("Disk space of three nodes with two replicas")
}

// forEachKey calls f for every key, for some at the same time.
func forEachKey(t *testing.T, f func(ctx context.Context, key string) error) {
	t.Helper()
	var all sync.WaitGroup
	for writer := range spaceWriters {
		all.Go(func() {
			for i := writer; i < spaceKeys; i += spaceWriters {
				if err := f(t.Context(), keyOf(i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// diskUsed is how many bytes of the disk the files in a directory take.
func diskUsed(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // it was deleted in the meantime
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}
