package slotstore

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

var (
	_ replication.Viewer  = (*pebbleStore)(nil)
	_ replication.Checker = (*pebbleStore)(nil)
	_ replication.Sizer   = (*pebbleStore)(nil)
)

// brokenStore is an environment variable. It is set for a test that breaks a Pebble database: that cannot be closed any more, so its
// goroutines remain.
const brokenStore = "STEAD_TEST_BROKEN_STORE"

func TestMain(m *testing.M) {
	if os.Getenv(brokenStore) != "" {
		os.Exit(m.Run())
	}
	goleak.VerifyTestMain(m)
}

const valueSizeMax = 16 << 20

var errEarlier = errors.New("written by an earlier version")

// testFormat has keys that begin with 1, and a header that is not above 100.
var testFormat = Format{
	Layout: "5", Refused: map[string]error{"4": errEarlier}, Snapshot: "test\x05", HeaderSize: 1, KeyMax: 100, ValueMax: valueSizeMax,
	Valid: func(key, value []byte) bool { return len(key) == 0 && value[0] <= 100 || len(key) > 0 && key[0] == 1 },
}

func testConfig(fs vfs.FS) Config {
	return Config{Dir: "store", FS: fs, Memory: fs == nil, Logger: slog.New(slog.DiscardHandler), Format: testFormat}
}

// mustOpen opens a store. If fs is nil, it is in memory.
func mustOpen(t testing.TB, fs vfs.FS) *pebbleStore {
	t.Helper()
	s, err := open(testConfig(fs))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustClose(t testing.TB, s *pebbleStore) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func keyNamed(name string) []byte { return append([]byte{1}, name...) }

func put(s *pebbleStore, slot api.Slot, name string, value []byte) error {
	seq, err := s.Applied(slot)
	return errors.Join(err, s.Update(slot, seq+1, func(batch Batch) error {
		batch.Set(keyNamed(name), value)
		return nil
	}))
}

func mustPut(t testing.TB, s *pebbleStore, slot api.Slot, name string, value []byte) {
	t.Helper()
	if err := put(s, slot, name, value); err != nil {
		t.Fatal(err)
	}
}

func stateOf(t testing.TB, s *pebbleStore, slot api.Slot) []byte {
	t.Helper()
	var state bytes.Buffer
	if err := s.Snapshot(slot, &state); err != nil {
		t.Fatal(err)
	}
	return state.Bytes()
}
