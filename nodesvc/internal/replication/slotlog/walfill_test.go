package slotlog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Few syncs make the write-ahead log grow, and a crash before the zeros at its end loses no record.
func TestFilledLog(t *testing.T) {
	fs := vfs.NewCrashableMem()
	store, _ := openAndLoad(t, fs)
	defer mustClose(t, store)
	entries, sizes := entriesFrom(1, 400, 1), make(map[int64]bool)
	for i, entry := range entries {
		mustAppend(t, store, 7, nil, entry)
		if sizes[sizeOfLogs(t, store)] = true; i%40 == 0 {
			crashed, _ := openAndLoad(t, fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(1, uint64(i)))}))
			expectLog(t, crashed, 7, 1, entries[:i+1])
			mustClose(t, crashed)
		}
	}
	if len(sizes) > 12 {
		t.Errorf("%d of %d syncs have made the log grow", len(sizes), len(entries))
	}
}

func sizeOfLogs(t *testing.T, store Store) (size int64) {
	files := store.(*diskStore).stateDir
	names, err := files.fs.List(files.join(logDir))
	for _, name := range names {
		if info, err := files.fs.Stat(files.join(logDir, name)); err == nil && strings.HasSuffix(name, ".log") {
			size += info.Size()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return size
}
