package slotstore

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// openFilled returns a store on disk with tables and files of large values, written in each way that a store has, and its directory.
func openFilled(t *testing.T) (*pebbleStore, string) {
	t.Helper()
	config := testConfig(nil)
	config.Memory, config.Dir = false, t.TempDir()
	s, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = s.Close(), s.CloseFailed() })
	random := rand.NewChaCha8([32]byte{})
	for i, size := range []int{3 << 20, 100, 3000, 3000, 3000, 20_000, 70_000, 70_000} {
		value := make([]byte, size)
		_, _ = random.Read(value)
		mustPut(t, s, 7, fmt.Sprint(i), value)
	}
	if err := verify(t, s, 1); err != nil {
		t.Fatal(err)
	}
	return s, config.Dir
}

func verify(t *testing.T, s *pebbleStore, parts int) (err error) {
	for part := 0; part < parts && err == nil; part++ {
		err = s.VerifyFiles(t.Context(), part, parts, func(int) error { return nil })
	}
	return err
}

// damageAll changes every file with a suffix.
func damageAll(t *testing.T, dir, suffix string, damage func([]byte) []byte) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "*"+suffix))
	if len(paths) == 0 {
		t.Fatalf("there is no %s file", suffix)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if content = damage(content); err == nil && content == nil {
			err = os.Remove(path)
		} else if err == nil {
			err = os.WriteFile(path, content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func flipAt(share float64) func([]byte) []byte {
	return func(content []byte) []byte {
		content[int(share*float64(len(content)-1))] ^= 0x10
		return content
	}
}

// TestVerifyFiles: damage is found although the cache has the sound bytes, and fails the store.
func TestVerifyFiles(t *testing.T) {
	f := func(name string, damage func([]byte) []byte) {
		t.Helper()
		for _, suffix := range []string{".sst", ".blob"} {
			s, dir := openFilled(t)
			stateOf(t, s, 7)
			damageAll(t, dir, suffix, damage)
			if err := verify(t, s, 5); !errors.Is(err, sticky.ErrDamaged) || !strings.Contains(err.Error(), suffix) || !errors.Is(s.Err(), sticky.ErrDamaged) {
				t.Errorf("%s of %s: %v; the store has %v", name, suffix, err, s.Err())
			}
		}
	}
	f("a bit at the start", flipAt(0))
	f("a bit in the middle", flipAt(0.6))
	f("a bit at the end", flipAt(1))
	f("the end is cut off", func(content []byte) []byte { return content[:len(content)/2] })
	f("the loss", func([]byte) []byte { return nil })
}

// TestDamagedLargeValue: the store finds that itself, because Pebble would search the value for a flipped bit for minutes.
func TestDamagedLargeValue(t *testing.T) {
	s, dir := openFilled(t)
	damageAll(t, dir, ".blob", flipAt(0.6))
	err := s.Snapshot(7, io.Discard)
	if !errors.Is(s.Err(), sticky.ErrDamaged) || !strings.Contains(s.Err().Error(), ".blob") || !strings.Contains(fmt.Sprint(err), "has a wrong checksum") {
		t.Errorf("got %v; the store has %v", err, s.Err())
	}
}

// TestDamagedManifest: Pebble alone would open the store with its newest write, and without some earlier ones.
func TestDamagedManifest(t *testing.T) {
	config := testConfig(nil)
	config.Memory, config.Dir = false, t.TempDir()
	s, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	for slot := range api.Slot(5) {
		mustPut(t, s, slot, "a", []byte("in a table"))
		if err := verify(t, s, 1); err != nil {
			t.Fatal(err)
		}
	}
	mustPut(t, s, 5, "a", []byte("in the write-ahead log"))
	damageAll(t, config.Dir, "MANIFEST-000001", func(content []byte) []byte {
		if len(content) == 0 { // the marker that names it
			return []byte{}
		}
		return flipAt(0.6)(content)
	})
	if err := verify(t, s, 5); !errors.Is(err, sticky.ErrDamaged) || !strings.Contains(err.Error(), "MANIFEST") {
		t.Errorf("the check: %v", err)
	}
	_, _ = s.Close(), s.CloseFailed()
	if s, err = open(config); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	headers, err := s.Headers()
	if _, cause := s.Damage(); err != nil || len(headers) != 6 || !errors.Is(cause, sticky.ErrDamaged) || !strings.Contains(cause.Error(), "MANIFEST") {
		t.Errorf("the next start has %d slots after %v: %v", len(headers), cause, err)
	}
}

// TestRepairKeepsSoundSlots: after a read has found damage, the next Open drops the slot that has it.
func TestRepairKeepsSoundSlots(t *testing.T) {
	s, dir := openFilled(t)
	mustPut(t, s, 200, "a", []byte("sound"))
	want := stateOf(t, s, 200)
	damageAll(t, dir, ".blob", flipAt(0.6))
	if err := errors.Join(s.Sync(), s.Snapshot(7, &strings.Builder{})); !errors.Is(err, sticky.ErrDamaged) {
		t.Fatal(err)
	}
	config := testConfig(nil)
	config.Memory, config.Dir = false, t.TempDir()
	if err := os.CopyFS(config.Dir, os.DirFS(dir)); err != nil { // the failed store has the lock
		t.Fatal(err)
	}
	repaired, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer repaired.Close()
	applied, err := repaired.Applied(7)
	if err = errors.Join(err, verify(t, repaired, 1)); err != nil || applied != 0 || !reflect.DeepEqual(stateOf(t, repaired, 200), want) {
		t.Errorf("the damaged slot is after record %d: %v", applied, err)
	}
}

// TestMissingLargeValues: Pebble's Get returns an empty value, and Pebble opens a database without such a file.
func TestMissingLargeValues(t *testing.T) {
	s, dir := openFilled(t)
	damageAll(t, dir, ".blob", func([]byte) []byte { return nil })
	config := testConfig(nil)
	config.Memory, config.Dir = false, t.TempDir()
	if err := os.CopyFS(config.Dir, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if value, err := s.Slot(7).Get(keyNamed("7")); err == nil || !errors.Is(s.Err(), sticky.ErrDamaged) {
			t.Errorf("got %d bytes and %v; the store has %v", len(value), err, s.Err())
		}
	}
	repaired, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer repaired.Close()
	if _, cause := repaired.Damage(); cause == nil || !strings.Contains(cause.Error(), ".blob") {
		t.Errorf("the next start: %v", cause)
	}
}

// TestVerifyEndsWithPace: a check that is broken off has found no damage.
func TestVerifyEndsWithPace(t *testing.T) {
	s, _ := openFilled(t)
	errEnough := errors.New("enough")
	for _, limit := range []int{0, 33 << 10, 3 << 20} {
		err := s.VerifyFiles(t.Context(), 0, 1, func(bytes int) error {
			if limit -= bytes; limit < 0 {
				return errEnough
			}
			return nil
		})
		if !errors.Is(err, errEnough) || s.Err() != nil {
			t.Errorf("got %v; the store has %v", err, s.Err())
		}
	}
}

// TestReadFindsDamage: the error of a read says that a file is damaged, and so does that of the store.
func TestReadFindsDamage(t *testing.T) {
	s, dir := openFilled(t)
	damageAll(t, dir, ".blob", flipAt(0.6))
	if err := s.Snapshot(7, &strings.Builder{}); !errors.Is(err, sticky.ErrDamaged) || !errors.Is(s.Err(), sticky.ErrDamaged) {
		t.Errorf("got %v; the store has %v", err, s.Err())
	}
	cut, dir := openFilled(t)
	damageAll(t, dir, ".blob", func(content []byte) []byte { return content[:len(content)/2] })
	if err := cut.Snapshot(7, &strings.Builder{}); !errors.Is(cut.Err(), sticky.ErrDamaged) || !strings.Contains(err.Error(), ".blob") {
		t.Errorf("without the footer: %v", err)
	}
	for cause, want := range map[error]bool{syscall.EIO: true, syscall.EMFILE: false} {
		s, _ := openFilled(t)
		if err := s.db.failRead(cause); errors.Is(err, sticky.ErrDamaged) != want {
			t.Errorf("%v: got %v", cause, err)
		}
	}
}
