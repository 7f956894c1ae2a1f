//go:build linux

package sidecar

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	day           = 24 * time.Hour
	smallDiskSize = 400 << 20
)

// openOnSmallDisk has a disk whose use does not depend on the machine.
func openOnSmallDisk(t *testing.T, keys ...string) perKey {
	dir := t.TempDir()
	cluster.SmallDisk(t, dir, strconv.Itoa(smallDiskSize))
	return openPerKey(t, func(c *Config) { c.Node.DataDir, c.Node.DiskReserve, c.PerKey.Exclude = dir, 1<<20, []string{"cache"} }, keys...)
}

// fillUntil writes a file until its disk has so many bytes left. It measures after each piece, because the store takes space meanwhile.
func fillUntil(t *testing.T, path string, left uint64) {
	t.Helper()
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	piece := make([]byte, 1<<20)
	for {
		free, _, err := durable.DiskSpace(path)
		if err != nil {
			t.Fatal(err)
		}
		if free <= left {
			return
		}
		if _, err := file.Write(piece); err != nil {
			t.Fatal(err)
		}
	}
}

// putToSleep writes a page, and returns the key's directory when it is audited and has slept since a time.
func (p perKey) putToSleep(key, page string, since time.Time) string {
	p.t.Helper()
	p.succeed(key, "/write/page", page)
	dir := p.succeed(key, "/env/DATA", "")
	p.want(p.operate("POST", KeyRestartPath, key, ""), http.StatusOK, "restarted")
	p.checkSlot(key)
	if err := os.Chtimes(filepath.Join(dir, "../stamps"), since, since); err != nil {
		p.t.Fatal(err)
	}
	return dir
}

// checkSlot audits the key's slot, and returns when the audit has closed the key's directory.
func (p perKey) checkSlot(key string) {
	p.t.Helper()
	if differed, err := p.sidecar.auditor().Check(p.t.Context(), p.slot(key)); len(differed) > 0 || err != nil {
		p.t.Fatal(differed, err)
	}
	p.want(p.operate("POST", KeyRestartPath, key, ""), http.StatusOK, "restarted")
}

// wantLeft looks for cold keys at a time, after which only some directories must be left.
func (p perKey) wantLeft(now time.Time, want string) {
	p.t.Helper()
	p.sidecar.programs().EvictCold(now)
	var left []string
	for _, key := range []string{"acme", "bob", "carl"} {
		if found, _ := filepath.Glob(filepath.Join(p.sidecar.env.config.Node.DataDir, "keys/*", key)); len(found) > 0 {
			left = append(left, key)
		}
	}
	if got := strings.Join(left, " "); got != want {
		p.t.Fatalf("the directories of %q are left, want %q", got, want)
	}
}

func (p perKey) wantNothingSetAside() {
	p.t.Helper()
	kept, _ := os.ReadDir(filepath.Join(p.sidecar.env.config.Node.DataDir, asideDir))
	if report := p.sidecar.auditor().Report(); len(kept) > 0 || report.Differences > 0 {
		p.t.Errorf("set aside: %v; %+v", kept, report)
	}
}

// TestNewKeysLeaveNoAudits: otherwise they cost work while they sleep, and the writes of other keys wait behind them.
func TestNewKeysLeaveNoAudits(t *testing.T) {
	p := openPerKey(t, func(*Config) {}, "acme", "bob")
	if report := p.sidecar.auditor().Report(); report != (api.AuditReport{}) {
		t.Errorf("%+v", report)
	}
}

// TestLongSleep: a directory goes after a week, which no audit prolongs, and only a wake brings it back.
func TestLongSleep(t *testing.T) {
	p, now := openOnSmallDisk(t, "acme", "bob", "carl"), time.Now()
	p.putToSleep("acme", "text", now.Add(-6*day))
	p.putToSleep("bob", "text", now)
	p.succeed("carl", "/", "")
	p.wantLeft(now, "acme bob carl")
	p.checkSlot("acme")
	p.wantLeft(now.Add(2*day), "bob carl")
	p.checkSlot("acme")
	if page := p.stored("acme")["page"]; page != "text" {
		t.Errorf("the export has %q", page)
	}
	p.wantLeft(now.Add(1000*day), "carl") // it is awake
	if page, count := p.succeed("acme", "/read/page", ""), p.sidecar.programs().Evictions.Load(); page != "text" || count != 2 {
		t.Errorf("the page is %q after %d evictions", page, count)
	}
	if err := p.sidecar.programs().Erase(t.Context(), p.slot("bob"), []byte("bob")); err != nil {
		t.Error(err)
	}
	p.want(p.operate("DELETE", KeyPath, "bob", ""), http.StatusOK, "deleted")
	p.wantNothingSetAside()
}

func TestSleepAfterClockIsSetBack(t *testing.T) {
	p, now := openOnSmallDisk(t, "acme"), time.Now()
	p.putToSleep("acme", "text", now.Add(1000*day))
	p.wantLeft(now, "acme")
	p.wantLeft(now.Add(8*day), "")
}

func TestColdDirectoryWithUnreplicatedBytesStays(t *testing.T) {
	p, now := openOnSmallDisk(t, "acme"), time.Now()
	stray := filepath.Join(p.putToSleep("acme", "text", now.Add(-8*day)), "stray")
	if err := os.WriteFile(stray, []byte("bytes"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.wantLeft(now, "acme")
	if err := os.Remove(stray); err != nil {
		t.Fatal(err)
	}
	p.wantLeft(now.Add(day), "acme") // it is not read again so soon
	p.wantLeft(now.Add(8*day), "")
}

// TestFullDiskEvicts: the longest sleepers go until there is room, but never a key that was just used.
func TestFullDiskEvicts(t *testing.T) {
	p, now := openOnSmallDisk(t, "acme", "bob", "carl"), time.Now()
	dir, page := p.sidecar.env.config.Node.DataDir, "text"
	p.putToSleep("acme", page, now.Add(-2*time.Hour))
	if err := os.WriteFile(p.putToSleep("bob", page, now.Add(-4*time.Hour))+"/cache", make([]byte, 64<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	p.putToSleep("carl", "text", now)
	p.wantLeft(now, "acme bob carl")
	const tooLittle = smallDiskSize/5 - 32<<20
	fillUntil(t, dir+"/some", tooLittle)
	p.wantLeft(now, "acme carl")
	fillUntil(t, dir+"/more", tooLittle)
	p.wantLeft(now, "carl")
	if p.succeed("bob", "/read/page", "") != page {
		t.Error("the page differs")
	}
	p.want(p.operate("POST", KeyRestartPath, "bob", ""), http.StatusOK, "restarted")
	p.checkSlot("bob")
	p.wantLeft(time.Now(), "bob carl")
	p.wantNothingSetAside()
}

// TestWakeLeavesReserve: a key whose files no longer fit does not wake, so that others can still write.
func TestWakeLeavesReserve(t *testing.T) {
	tier.Long(t)
	p, page := openOnSmallDisk(t, "acme", "bob"), strings.Repeat("x", 16<<20)
	dir := p.sidecar.env.config.Node.DataDir
	p.putToSleep("acme", page, time.Now().Add(-8*day))
	p.wantLeft(time.Now(), "bob")
	wait.For(t, "the trash to be empty", func() bool { left, _ := filepath.Glob(dir + "/trash/*"); return len(left) == 0 })
	fillUntil(t, dir+"/filler", 8<<20)
	p.want(p.send("acme", "/read/page", ""), http.StatusInsufficientStorage, string(api.CodeStorageFull))
	p.succeed("bob", "/write/page", "text")
	if err := os.Remove(dir + "/filler"); err != nil || p.succeed("acme", "/read/page", "") != page {
		t.Error("the page differs", err)
	}
}

// TestRequestsDuringEviction: requests and checks meet evictions at any step.
func TestRequestsDuringEviction(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, nil, "acme")
	page := strings.Repeat("x", 1<<20)
	for round := range 10 {
		p.putToSleep("acme", page, time.Now().Add(-8*day))
		var evicting sync.WaitGroup
		evicting.Go(func() { p.sidecar.programs().EvictCold(time.Now()) })
		time.Sleep(time.Duration(round) * 300 * time.Microsecond) // any moment must be right
		if round%2 == 0 {
			p.checkSlot("acme")
		}
		if p.succeed("acme", "/read/page", "") != page {
			t.Errorf("round %d: the page differs", round)
		}
		evicting.Wait()
	}
	p.wantNothingSetAside()
}
