package archive

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestRotate: while the bucket fails and writes go on, all objects get the new key. That key alone then reads every moment.
func TestRotate(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		began, old, next := time.Now(), w.archive.key, NewKey()
		stop := w.startArchiver()
		writeRounds := func(count int) {
			for range count {
				w.writeRandom(8)
				w.upload()
				w.rounds(1)
			}
		}
		writeRounds(25)
		w.writeRandom(8)
		w.upload() // it is not merged yet
		stop()
		both, _ := ParseKey(old.Text() + "\n" + next.Text())
		w.archive, w.control.settings.KeyID, w.control.settings.OldKeyID = Open(w.bucket, both, testID), next.ID(), old.ID()
		stop = w.startArchiver()
		writeRounds(2)
		if _, err := Open(w.bucket, next, testID).Read(w.Context(), ReadOptions{}); !errors.Is(err, ErrWrongKey) {
			t.Errorf("during the rotation, without the old key: %v", err)
		}
		w.control.mu.Lock()
		w.control.rotates = true
		w.control.mu.Unlock()
		w.bucket.failWith(rand.New(rand.NewPCG(3, 4)))
		writeRounds(3)
		w.bucket.failWith(nil)
		writeRounds(3)
		if stop(); w.control.lastSummary().Rotated != next.ID() {
			t.Fatalf("the summary: %+v", w.control.lastSummary())
		}
		objects, _ := w.objects()
		for _, object := range objects {
			raw, _ := w.bucket.Memory.Get(w.Context(), object.Name)
			if _, err := sealerOf(old, object.Name, raw); !errors.Is(err, ErrWrongKey) {
				t.Errorf("the old key opens %s: %v", object.Name, err)
			}
		}
		w.archive = Open(w.bucket, next, testID)
		w.checkAll(began)
	})
}

// TestUploadBeforeTheArchiverRotates: each node learns of a rotation with its own heartbeat, so a bundle may have a key that the archiver lacks.
func TestUploadBeforeTheArchiverRotates(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		began, old, next := time.Now(), w.archive.key, NewKey()
		both, _ := ParseKey(old.Text() + "\n" + next.Text())
		rotating := Open(w.bucket, both, testID)
		w.upload()
		w.writeRandom(8)
		if err := rotating.Upload(w.Context(), w.take()); err != nil {
			t.Fatal(err)
		}
		afterTerm := func(wantFaults int) {
			t.Helper()
			stop := w.startArchiver()
			w.rounds(1)
			stop()
			faults, remains := w.control.lastSummary().Faults, w.read().Catalog().remainsOf(erasing{})
			if len(faults) != wantFaults || (remains == "") != (wantFaults == 0) {
				t.Errorf("faults: %q, want %d; an erasure would say %q", faults, wantFaults, remains)
			}
		}
		afterTerm(1)
		afterTerm(1)
		w.archive, w.control.settings.KeyID, w.control.settings.OldKeyID = rotating, next.ID(), old.ID()
		afterTerm(0)
		w.checkAll(began)
	})
}

func TestAddKey(t *testing.T) {
	path, first := filepath.Join(t.TempDir(), "key"), NewKey()
	if err := os.WriteFile(path, []byte(first.Text()), 0o640); err != nil {
		t.Fatal(err)
	}
	added, err := AddKey(path)
	loaded, loadErr := LoadKey(path)
	signer, has := loaded.Using(first.ID())
	if err = errors.Join(err, loadErr); err != nil || loaded.ID() != added.ID() || !has || signer.ID() != first.ID() {
		t.Fatalf("%v has the keys %v: %v", loaded, loaded.IDs(), err)
	}
	cluster, key := api.Settings{HashKey: "secret"}, []byte("acme")
	if !loaded.ForRestores(cluster).IsRestoreID(key, first.RestoreID(key, "seed")) {
		t.Error("a restore from level 11 is not known")
	}
	id := first.ForRestores(cluster).RestoreID(key, "seed")
	if !added.ForRestores(cluster).IsRestoreID(key, id) || added.ForRestores(api.Settings{HashKey: "other"}).IsRestoreID(key, id) {
		t.Error("without the earlier key, a restore is not known, or is known to another cluster")
	}
	if _, err := AddKey(path + "-missing"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
}

func TestLacks(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		stop := w.startArchiver()
		w.writeRandom(8)
		w.upload()
		w.rounds(2)
		stop()
		f := func(committed uint64, want string) {
			t.Helper()
			if got, err := w.archive.Lacks(w.Context(), committed); err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%q, %v; want %q", got, err, want)
			}
		}
		c := w.read().Catalog()
		f(c.Number, "")
		f(c.Number+1, "lacks catalog")
		tables, _ := w.archive.tables(w.Context(), c.Runs)
		_ = w.archive.delete(w.Context(), []string{tables[0].files[0].Name})
		f(c.Number, "missing or cut off: 1")
	})
}

// A bundle says how far the other nodes were, also if the archiver has not merged it.
func TestLagging(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		stop := w.startArchiver()
		w.rounds(1)
		stop()
		until := time.Now().Add(-time.Minute)
		w.send(&Bundle{Uploaded: api.ArchiveUploaded{Time: time.Now(), Until: until, Lagging: "n2"}})
		if c := w.read().Catalog(); c.Lagging(time.Time{}) == nil || c.Lagging(until.Add(time.Second)) == nil || c.Lagging(until) != nil {
			t.Errorf("%+v", c.Uploaded)
		}
		w.send(&Bundle{Uploaded: api.ArchiveUploaded{Time: time.Now().Add(time.Second)}})
		if c := w.read().Catalog(); c.Lagging(time.Time{}) != nil || !c.Uploaded.Until.Equal(until) {
			t.Errorf("after n2 has caught up: %+v", c.Uploaded)
		}
	})
}
