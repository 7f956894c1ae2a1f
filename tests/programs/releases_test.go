//go:build e2e && linux

package programs

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/pace"
)

// TestReleasesOfPocketBase takes tenants through a canary, its promotion and a rollback with data, while six clients write. No request may
// fail, and each tenant's schema and notes must be those of its release.
func TestReleasesOfPocketBase(t *testing.T) {
	dir := t.TempDir()
	for _, version := range []string{"1", "2"} {
		need(t, "cannot build PocketBase", "go", "build", "-C", testdata(t, "pocketbase"), "-ldflags", "-s -X main.version="+version, "-o", dir+"/"+version+"/notes", "./notes")
	}
	if _, err := archive.CreateKey(dir + "/key"); err != nil {
		t.Fatal(err)
	}
	bucket := t.TempDir()
	s := startSite(t, setup{control: []string{"--keys", "host:{key}.localhost"}, sidecar: []string{"--per-key", "--allow-deploy", "--archive-key-file", dir + "/key", "--", "false"}})
	s.stead("archive", "enable", "file://"+bucket, "--every", "200ms")
	s.stead("deploy", "notes", "--dir", dir+"/1", "--", "{release}/notes", "serve", "--http", "127.0.0.1:{port}", "--dir", "{data}")
	s.stead(append([]string{"keys", "create", "--program", "notes"}, tenants()...)...)
	u := &noteUsers{site: s, versions: make(map[fact]string)}
	u.expectUpgraded(0, 0)
	defer u.keepWriting()()
	s.stead("deploy", "notes", "--dir", dir+"/2", "--canary", "50%")
	u.expectUpgraded(1, *keysFlag-1)
	s.stead("programs", "promote", "notes")
	u.expectUpgraded(*keysFlag, *keysFlag)
	s.stead("programs", "rollback", "notes", "--with-data", "--yes")
	u.expectUpgraded(0, 0)
}

// noteUsers are the clients of testdata/pocketbase/notes.
type noteUsers struct {
	*site
	words    atomic.Int64
	mu       sync.Mutex
	versions map[fact]string // that have acknowledged each note
}

func (u *noteUsers) add(key string) (version string) {
	word := fmt.Sprint("w", u.words.Add(1))
	version, err := do(u.toTenant(key, http.MethodPost, "/notes/"+word, nil), http.StatusOK)
	if err != nil {
		u.t.Errorf("%s: %v", key, err)
		return ""
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.versions[fact{key, word}] = version
	return version
}

func (u *noteUsers) keepWriting() (stop func()) {
	var clients sync.WaitGroup
	ctx, cancel := context.WithCancel(u.t.Context())
	for number := range 6 {
		clients.Go(func() {
			for i := 0; pace.Sleep(ctx, 50*time.Millisecond) == nil; i++ {
				u.add(tenantOf(fmt.Sprint(number, i)))
			}
		})
	}
	return func() { cancel(); clients.Wait() }
}

// expectUpgraded checks the notes of each tenant, and how many tenants have version 2.
func (u *noteUsers) expectUpgraded(least, most int) {
	u.mu.Lock()
	written := maps.Clone(u.versions)
	u.mu.Unlock()
	var upgraded atomic.Int64
	pace.ForEach(u.t.Context(), 4, tenants(), func(key string) {
		version, field := u.add(key), "text"
		if version == "2" {
			field = "body"
			upgraded.Add(1)
		}
		notes, err := u.get(key, pocketRecords+"?perPage=1000")
		for note, by := range written {
			if note.key == key && (err != nil || strings.Contains(notes, fmt.Sprintf("%q:%q", field, note.word)) != (by <= version)) {
				u.t.Errorf("%s has version %s, and version %s has written %s: %v %s", key, version, by, note.word, err, notes)
			}
		}
	})
	count := int(upgraded.Load())
	if u.t.Logf("%d of %d tenants have version 2, after %d writes", count, *keysFlag, u.words.Load()); count < least || count > most {
		u.t.Fatalf("want %d to %d", least, most)
	}
}
