package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// TestDataDirIdentity checks that a data directory keeps its store id and counts its starts, and that only one process of one node
// can open it.
func TestDataDirIdentity(t *testing.T) {
	path := filepath.Join(t.TempDir(), "created", "with", "its", "parents")
	first, err := Open(path, "n0", LayoutPlain)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, "n0", LayoutPlain); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("a second process opened the directory: %v", err)
	}
	first.Close()
	for boot := uint64(2); boot < 5; boot++ {
		again, err := Open(path, "n0", LayoutPlain)
		if err != nil {
			t.Fatal(err)
		}
		if again.Identity.StoreID != first.Identity.StoreID || again.Identity.Boot != boot {
			t.Errorf("start %d: %+v, first was %+v", boot, again.Identity, first.Identity)
		}
		again.Close()
	}
	if _, err := Open(path, "n1", LayoutPlain); !errors.Is(err, ErrForeignDirectory) {
		t.Errorf("another node opened the directory: %v", err)
	}
}

// TestDataDirInMemory checks that a node without a data directory has a new store id at each start.
func TestDataDirInMemory(t *testing.T) {
	first, errFirst := Open("", "n0", LayoutPlain)
	second, errSecond := Open("", "n0", LayoutPlain)
	if err := errors.Join(errFirst, errSecond); err != nil {
		t.Fatal(err)
	}
	if first.Identity.StoreID == second.Identity.StoreID || first.Identity.StoreID.Validate() != nil {
		t.Errorf("store ids %q and %q", first.Identity.StoreID, second.Identity.StoreID)
	}
	if err := first.BindCluster(testring.View(t, 1, 1, "n0")); err != nil {
		t.Error(err)
	}
}

// TestDataDirCluster checks that a data directory is only used in its own cluster, with the same slots and hash key.
func TestDataDirCluster(t *testing.T) {
	path := t.TempDir()
	reopen := func() *Dir {
		f, err := Open(path, "n0", LayoutPlain)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := reopen()
	if err := f.BindCluster(testring.View(t, 1, 1, "n0")); err != nil {
		t.Fatal(err)
	}
	f.Close()
	f = reopen()
	defer f.Close()
	if err := f.BindCluster(testring.View(t, 9, 1, "n0")); err != nil {
		t.Errorf("its own cluster: %v", err)
	}
	wider, rekeyed := testring.Settings(), testring.Settings()
	wider.SlotBits++
	rekeyed.HashKey = strings.Repeat("0", 32)
	for name, settings := range map[string]api.Settings{"slots": wider, "hash key": rekeyed} {
		if err := f.BindCluster(testring.ViewOf(t, settings, testring.Cluster, 1, 1, "n0")); !errors.Is(err, ErrForeignDirectory) {
			t.Errorf("other %s: %v", name, err)
		}
	}
	err := f.BindCluster(testring.ViewOf(t, testring.Settings(), testring.OtherCluster, 1, 1, "n0"))
	if !errors.Is(err, ErrForeignDirectory) || !strings.Contains(err.Error(), string(testring.OtherCluster)) {
		t.Errorf("other cluster: %v", err)
	}
}

// TestDataDirRing checks that the ring is saved for one cluster, and that a truncated one is an error.
func TestDataDirRing(t *testing.T) {
	f, err := Open(t.TempDir(), "n0", LayoutPlain)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if view, err := f.LoadRing(); view != nil || err != nil {
		t.Errorf("an empty directory has %v, %v", view, err)
	}
	view := testring.View(t, 3, 2, "n1")
	if err := f.SaveRing(view); err != nil {
		t.Fatal(err)
	}
	if kept, err := f.LoadRing(); kept != nil || err != nil {
		t.Errorf("a directory without a cluster has %v, %v", kept, err)
	}
	if err := f.BindCluster(view); err != nil {
		t.Fatal(err)
	}
	kept, err := f.LoadRing()
	if err != nil || kept.Table.Digest() != view.Table.Digest() {
		t.Errorf("kept %v, %v", kept, err)
	}
	if err := os.WriteFile(f.File(ringName), view.Encode()[:100], 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := f.LoadRing(); err == nil {
		t.Error("a truncated ring was accepted")
	}
}

// TestDataDirInvalidIdentity checks the errors for identity files that are damaged or of an unknown layout.
func TestDataDirInvalidIdentity(t *testing.T) {
	run := func(content, want string) {
		t.Helper()
		path := t.TempDir()
		if err := os.WriteFile(filepath.Join(path, IdentityName), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path, "n0", LayoutPlain); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", content, err, want)
		}
	}
	run(``, "cannot read store.json")
	run(`{"layout":1`, "cannot read store.json")
	run(`{"layout":1,"node":"n0","store_id":"x","boot":3}`, "store id")
	run(`{"layout":3}`, "layout 3")
}

// TestDataDirLayout checks that a directory without slots can become one with slots, but not the reverse, and that the
// entries of a key-value node from before replication are not ignored.
func TestDataDirLayout(t *testing.T) {
	reopen := func(path string, layout int) *Dir {
		f, err := Open(path, "n0", layout)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	path := t.TempDir()
	f := reopen(path, LayoutPlain)
	if err := f.BindCluster(testring.View(t, 1, 1, "n0")); err != nil {
		t.Fatal(err)
	}
	f.Close()

	f = reopen(path, LayoutSlots)
	if err := f.BindCluster(testring.ViewOf(t, testring.Settings(), testring.OtherCluster, 1, 1, "n0")); !errors.Is(err, ErrForeignDirectory) {
		t.Errorf("another cluster's: %v", err)
	}
	if err := f.BindCluster(testring.View(t, 1, 1, "n0")); err != nil || f.Identity.Home.State != api.StateNone {
		t.Errorf("%v, home %+v", err, f.Identity.Home)
	}
	managed := testring.Settings()
	managed.State = api.StateManaged
	if err := f.BindCluster(testring.ViewOf(t, managed, testring.Cluster, 1, 1, "n0")); err == nil || !strings.Contains(err.Error(), "state") {
		t.Errorf("another state: %v", err)
	}
	f.Close()
	if _, err := Open(path, "n0", LayoutPlain); !errors.Is(err, ErrForeignDirectory) {
		t.Errorf("without a service: %v", err)
	}

	former := t.TempDir()
	reopen(former, LayoutPlain).Close()
	if err := os.Mkdir(filepath.Join(former, legacyKVName), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(former, "n0", LayoutSlots); err == nil || !strings.Contains(err.Error(), "empty directory") {
		t.Errorf("with entries from before replication: %v", err)
	}
	reopen(former, LayoutPlain).Close()
}

// TestWriteCanary checks that the canary file does not grow, and that a missing directory is an error.
func TestWriteCanary(t *testing.T) {
	f := &Dir{Path: t.TempDir()}
	for range 3 {
		if err := f.WriteCanary(); err != nil {
			t.Fatal(err)
		}
	}
	raw, err := os.ReadFile(filepath.Join(f.Path, canaryName))
	if err != nil || len(raw) != 21 {
		t.Errorf("the file holds %q, %v", raw, err)
	}
	missing := &Dir{Path: filepath.Join(f.Path, "missing")}
	if err := missing.WriteCanary(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("in a missing directory: %v", err)
	}
}
