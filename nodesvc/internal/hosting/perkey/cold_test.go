//go:build linux

package perkey

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

const day = 24 * time.Hour

var threeKeys = []string{"acme", "bob", "carl"}

// putToSleep writes a page, and returns when the key's directory is audited and has slept since a time.
func (r *rig) putToSleep(key, page string, since time.Time) {
	r.t.Helper()
	r.succeed(key, "POST /write/page", page)
	r.restart(key)
	r.checkSlot(key)
	r.dirs.Placer.SetSleptAt(r.slot(key), []byte(key), since)
}

// checkSlot audits the key's slot, and returns when the audit has closed the key's directory.
func (r *rig) checkSlot(key string) {
	r.t.Helper()
	if differed, err := r.auditor.Check(r.t.Context(), r.slot(key)); len(differed) > 0 || err != nil {
		r.t.Fatal(differed, err)
	}
	r.restart(key)
}

// withDirectories returns those of threeKeys that have one.
func (r *rig) withDirectories() (keys []string) {
	for _, key := range threeKeys {
		if _, err := os.Stat(filepath.Dir(r.dirOf(key))); err == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// wantLeft looks for cold keys at a time, after which only some directories must be left.
func (r *rig) wantLeft(now time.Time, want string) {
	r.t.Helper()
	r.EvictCold(now)
	if got := strings.Join(r.withDirectories(), " "); got != want {
		r.t.Fatalf("the directories of %q are left, want %q", got, want)
	}
}

// TestLongSleep: a directory goes after a week, which no audit prolongs, and only a wake brings it back.
func TestLongSleep(t *testing.T) {
	inRig(t, nil, threeKeys, func(t *testing.T, r *rig) {
		now := time.Now()
		r.putToSleep("acme", "text", now.Add(-6*day))
		r.putToSleep("bob", "text", now)
		r.succeed("carl", "GET /", "")
		r.wantLeft(now, "acme bob carl")
		r.checkSlot("acme")
		r.wantLeft(now.Add(2*day), "bob carl")
		r.checkSlot("acme")
		r.wantStored("acme", "page", "text")
		r.wantLeft(now.Add(1000*day), "carl") // it is awake
		if page, count := r.succeed("acme", "GET /read/page", ""), r.Evictions.Load(); page != "text" || count != 2 {
			t.Errorf("the page is %q after %d evictions", page, count)
		}
		r.check(r.Erase(t.Context(), r.slot("bob"), []byte("bob")))
		r.delete("bob")
		r.wantNothingSetAside()
	})
}

func TestEvictorLooksByItself(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.putToSleep("acme", "text", time.Now().Add(-8*day))
		time.Sleep(diskInterval + time.Second)
		if left := r.withDirectories(); len(left) > 0 {
			t.Errorf("the directories of %q are left", left)
		}
	})
}

func TestSleepAfterClockIsSetBack(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		now := time.Now()
		r.putToSleep("acme", "text", now.Add(1000*day))
		r.wantLeft(now, "acme")
		r.wantLeft(now.Add(8*day), "")
	})
}

func TestColdDirectoryWithUnreplicatedBytesStays(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		now, stray := time.Now(), filepath.Join(r.dirOf("acme"), "stray")
		r.putToSleep("acme", "text", now.Add(-8*day))
		r.check(os.WriteFile(stray, []byte("bytes"), 0o600))
		r.wantLeft(now, "acme")
		r.check(os.Remove(stray))
		r.wantLeft(now.Add(day), "acme") // it is not read again so soon
		r.wantLeft(now.Add(8*day), "")
	})
}

// TestFullDiskEvicts: the longest sleepers go until there is room, but never a key that was just used.
func TestFullDiskEvicts(t *testing.T) {
	inRig(t, func(s *setup) { s.Exclude = []string{"cache"} }, threeKeys, func(t *testing.T, r *rig) {
		now := time.Now()
		r.putToSleep("acme", "text", now.Add(-2*time.Hour))
		r.putToSleep("bob", "text", now.Add(-4*time.Hour))
		r.check(os.WriteFile(filepath.Join(r.dirOf("bob"), "cache"), []byte("excluded"), 0o600))
		r.putToSleep("carl", "text", now)
		r.wantLeft(now, "acme bob carl")
		hasRoomFor := func(directories int) {
			r.room.freeBytes.Store(new(func() uint64 { return uint64(diskSize/freeShare + directories - len(r.withDirectories())) }))
		}
		hasRoomFor(2)
		r.wantLeft(now, "acme carl")
		hasRoomFor(0)
		r.wantLeft(now, "carl")
		r.send("bob", "GET /read/page", "").want(http.StatusOK, "text")
		r.restart("bob")
		r.checkSlot("bob")
		r.wantLeft(time.Now(), "bob carl")
		r.wantNothingSetAside()
	})
}

// TestWakeLeavesReserve: a key whose files no longer fit does not wake, so that others can still write.
func TestWakeLeavesReserve(t *testing.T) {
	inRig(t, func(s *setup) { s.hasNoMargins = true }, acmeAndBob, func(t *testing.T, r *rig) {
		r.putToSleep("acme", photo, time.Now().Add(-8*day))
		r.wantLeft(time.Now(), "bob")
		r.room.leave(photoSize/2 - diskReserve/2)
		r.send("acme", "GET /read/page", "").wantCode(api.CodeStorageFull)
		r.succeed("bob", "POST /write/page", "text")
		r.room.leave(0)
		r.send("acme", "GET /read/page", "").want(http.StatusOK, photo)
	})
}

// TestRequestsDuringEviction: requests and checks race with evictions.
func TestRequestsDuringEviction(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		for round := range 10 {
			r.putToSleep("acme", photo, time.Now().Add(-8*day))
			var evicting sync.WaitGroup
			evicting.Go(func() { r.EvictCold(time.Now()) })
			for range round * 20 { // the fake clock would let the eviction end first
				r.withDirectories()
			}
			if round%2 == 0 {
				r.checkSlot("acme")
			}
			r.send("acme", "GET /read/page", "").want(http.StatusOK, photo)
			evicting.Wait()
		}
		r.wantNothingSetAside()
	})
}
