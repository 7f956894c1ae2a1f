package scrub

import (
	"context"
	"errors"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// logFiles is the file system of a database. Pebble writes a new write-ahead log over an old one, because syncs of such a file are
// faster. So the old bytes stay in the logs that wait for that, and after the end of the one in use.
type logFiles struct {
	vfs.FS

	mu        sync.Mutex
	isPurging bool
}

// Unwrap implements vfs.FS.
func (l *logFiles) Unwrap() vfs.FS { return l.FS }

// ReuseForWrite implements vfs.FS. It creates a new file during a purge, and if a purge has removed the old one.
func (l *logFiles) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := l.Stat(from); !l.isPurging && !errors.Is(err, fs.ErrNotExist) {
		return l.FS.ReuseForWrite(from, to, category)
	}
	if err := l.removeIfThere(from); err != nil {
		return nil, err
	}
	return l.Create(to, category)
}

func (l *logFiles) removeIfThere(path string) error {
	if err := l.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (l *logFiles) setPurging(isPurging bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isPurging = isPurging
}

// purge removes all logs that exist now. The flush begins a new one, and puts the writes of the others into tables.
func (l *logFiles) purge(ctx context.Context, d *Database) error {
	l.setPurging(true)
	defer l.setPurging(false)
	names, err := d.named(".log")
	if err == nil {
		err = d.flush(ctx)
	}
	if err == nil {
		err = d.failure.Err() // Pebble only logs that it could not record the flush
	}
	for name := range names {
		if err == nil {
			d.fs.retire(name)
			err = l.removeIfThere(l.PathJoin(d.dir, name))
		}
	}
	return err
}
