package slotlog

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// stateSyncSize is how many bytes of a state are written between two syncs. With a single sync at the end, syncs of the log would
// wait for the whole file.
const stateSyncSize = 4 << 20

// newSuffix is the suffix of files that are being written.
const newSuffix = ".new"

const (
	stateCategory vfs.DiskWriteCategory = "stead-state"
	spoolCategory vfs.DiskWriteCategory = "stead-spool"
)

// stateDir keeps saved states and spools, in directories beside the log.
type stateDir struct {
	fs     vfs.FS
	path   string
	spools atomic.Uint64 // created so far: the next one's name
}

func (d *stateDir) join(names ...string) string {
	return d.fs.PathJoin(append([]string{d.path}, names...)...)
}

// prepare creates the directories, and removes the temporary files of an earlier process.
func (d *stateDir) prepare() error {
	err := errors.Join(d.fs.RemoveAll(d.join(spoolDir)), d.fs.MkdirAll(d.join(spoolDir), 0o700),
		d.fs.MkdirAll(d.join(statesDir), 0o700))
	if err != nil {
		return err
	}
	names, err := d.fs.List(d.join(statesDir))
	for _, name := range names {
		if strings.HasSuffix(name, newSuffix) {
			err = errors.Join(err, d.fs.Remove(d.join(statesDir, name)))
		}
	}
	return errors.Join(err, d.sync(d.path), d.sync(d.fs.PathDir(d.path)))
}

func (d *stateDir) sync(path string) error {
	opened, err := d.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(opened.Sync(), opened.Close())
}

func (d *stateDir) statePath(slot api.Slot) string {
	return d.join(statesDir, strconv.Itoa(int(slot)))
}

func (d *stateDir) SaveState(slot api.Slot, seq ownership.Seq, digest uint64, write func(io.Writer) error) error {
	path := d.statePath(slot)
	newPath := path + newSuffix
	if err := d.writeState(newPath, seq, digest, write); err != nil {
		_ = d.fs.Remove(newPath) // the disk may be full
		return fmt.Errorf("cannot save state %s: %w", path, err)
	}
	err := d.fs.Rename(newPath, path)
	if err == nil {
		err = d.sync(d.join(statesDir))
	}
	if err != nil {
		return fmt.Errorf("cannot replace state %s: %w", path, err)
	}
	return nil
}

func (d *stateDir) writeState(path string, seq ownership.Seq, digest uint64, write func(io.Writer) error) error {
	file, err := d.fs.Create(path, stateCategory)
	if err != nil {
		return err
	}
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: stateSyncSize})
	blocks := &blockWriter{w: file}
	content := bufio.NewWriterSize(blocks, stateBlockSize)
	err = blocks.head(seq, digest)
	if err == nil {
		err = write(content)
	}
	if err == nil {
		err = content.Flush()
	}
	if err == nil {
		err = blocks.end()
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

func (d *stateDir) State(slot api.Slot) (seq ownership.Seq, digest uint64, state io.ReadCloser, err error) {
	path := d.statePath(slot)
	file, err := d.fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, 0, nil, io.EOF
	}
	if err != nil {
		return 0, 0, nil, fmt.Errorf("cannot open state %s: %w", path, err)
	}
	reader := &blockReader{path: path, file: file, r: bufio.NewReaderSize(file, stateBlockSize)}
	if seq, digest, err = reader.head(); err != nil {
		return 0, 0, nil, errors.Join(err, file.Close())
	}
	return seq, digest, reader, nil
}

func (d *stateDir) DropState(slot api.Slot) error {
	path := d.statePath(slot)
	err := d.fs.Remove(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = d.sync(d.join(statesDir))
	}
	if err != nil {
		return fmt.Errorf("cannot drop state %s: %w", path, err)
	}
	return nil
}

func (d *stateDir) Free() (free, total uint64, err error) {
	usage, err := d.fs.GetDiskUsage(d.path)
	if errors.Is(err, vfs.ErrUnsupported) {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, fmt.Errorf("cannot read the free space on the disk of %s: %w", d.path, err)
	}
	return usage.AvailBytes, usage.TotalBytes, nil
}
