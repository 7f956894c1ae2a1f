package slotstore

import (
	"cmp"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

// scratchMemtableSize is memtableSize for a scratch store, of which a process may have many.
const scratchMemtableSize = 8 << 20

// openScratch opens a store that has no write-ahead log, and syncs nothing. So a small state never reaches the disk.
func openScratch(config Config) (*pebbleStore, error) {
	full := func() { fulldisk.AwaitSpace(config.Dir, durable.DiskSpace, config.Logger) }
	s := newStore(config)
	options := s.options(unsyncedFS{cmp.Or(config.FS, vfs.OnDiskFull(vfs.Default, full))}, config.Logger)
	options.DisableWAL, options.CacheSize, options.MemTableSize = true, memtablesMax*scratchMemtableSize+cacheSizeMemory, scratchMemtableSize
	if err := options.FS.MkdirAll(config.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create store %s: %w", config.Dir, err)
	}
	if err := s.open(config.Dir, options); err != nil {
		return nil, err
	}
	return s, nil
}

// unsyncedFS is a file system whose new files and directories are never synced.
type unsyncedFS struct{ vfs.FS }

// Create implements vfs.FS.
func (fs unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(fs.FS.Create(name, category))
}

// OpenDir implements vfs.FS.
func (fs unsyncedFS) OpenDir(name string) (vfs.File, error) { return unsynced(fs.FS.OpenDir(name)) }

func unsynced(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{file}, nil
}

type unsyncedFile struct{ vfs.File }

// Sync does nothing.
func (unsyncedFile) Sync() error { return nil }

// SyncData does nothing.
func (unsyncedFile) SyncData() error { return nil }

// SyncTo does nothing.
func (unsyncedFile) SyncTo(int64) (fullSync bool, err error) { return true, nil }
