package scrub

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// A repair copies each slot that can be read to a new database, which then takes the place of the damaged one (replace.go). It changes
// no damaged file.

// copyBatchSize is how many bytes a repair writes at a time.
const copyBatchSize = 1 << 20

func (d *Database) repair(in *inspection, options *pebble.Options) error {
	if err := d.checkRoom(in); err != nil {
		return err
	}
	copied := &Database{failure: sticky.New()}
	options = options.Clone()
	options.FS, options.Lock, options.EventListener = d.fs.FS, nil, Listener(copied.failure, "the repaired database")
	options.Logger = sticky.PebbleLogger{Logger: slog.New(slog.DiscardHandler), Failure: copied.failure, Database: "the repair"}
	var err error
	if copied.db, err = pebble.Open(d.path(copyingDir), options); err != nil {
		return err
	}
	if err = d.fill(copied.db, in, options); err == nil {
		err = copied.flush(context.Background())
	}
	if err = errors.Join(err, copied.failure.Err(), sticky.ClosePebble(copied.db)); err != nil {
		return errors.Join(err, d.fs.RemoveAll(d.path(copyingDir)))
	}
	if err := d.rename(copyingDir, copiedDir); err != nil {
		return err
	}
	return d.finishRepair()
}

// checkRoom returns an error if a copy of the database would fill the disk.
func (d *Database) checkRoom(in *inspection) error {
	var size uint64
	for _, name := range in.names {
		if info, err := d.fs.Stat(d.path(name)); err == nil && isTable(name) && in.manifest != "" {
			size += uint64(info.Size())
		}
	}
	if usage, err := d.fs.GetDiskUsage(d.dir); err == nil && usage.AvailBytes < size+size/4 {
		return fmt.Errorf("a repair needs %d MB of free disk space", (size+size/4)>>20+1)
	}
	return nil
}

func isTable(name string) bool {
	return numberOf(name, "", tableSuffix)+numberOf(name, "", blobSuffix) > 0
}

// fill writes to a new database what is left of the damaged one, and what is lost.
func (d *Database) fill(to *pebble.DB, in *inspection, options *pebble.Options) error {
	var err error
	if in.manifest != "" {
		err = in.copySlots(to, options)
	}
	if _, closer, missing := to.Get(d.schema.LayoutKey); missing == nil {
		err = errors.Join(err, closer.Close())
	} else {
		err = errors.Join(err, to.Set(d.schema.LayoutKey, d.schema.Layout, pebble.NoSync))
	}
	for slot := 0; in.isCut && slot < d.schema.Slots; slot++ {
		in.lost[api.Slot(slot)] = true
	}
	if err == nil && d.schema.Lose != nil {
		err = d.schema.Lose(to, slices.Sorted(maps.Keys(in.lost)))
	}
	if err == nil && d.schema.Doubt != nil && (in.isUnsure || d.exists(receiptsDir, unsureName)) {
		err = d.schema.Doubt(to)
	}
	return err
}

// copySlots copies the keys of each slot unless it cannot read all of them, and likewise the other keys with each first byte.
func (in *inspection) copySlots(to *pebble.DB, options *pebble.Options) error {
	from, err := in.openSound(options)
	if err != nil {
		return err
	}
	defer sticky.ClosePebble(from) //nolint:errcheck // it was only read
	for first := range byte(0xff) {
		if !slices.Contains(in.schema.SlotPrefixes, first) {
			_, err = in.copySpan(from, to, []byte{first}, []byte{first + 1})
		}
		for slot := 0; err == nil && slices.Contains(in.schema.SlotPrefixes, first) && slot < in.schema.Slots; slot++ {
			start := uint32(first)<<16 + uint32(slot)
			var isWhole bool
			isWhole, err = in.copySpan(from, to, binary.BigEndian.AppendUint32(nil, start)[1:], binary.BigEndian.AppendUint32(nil, start+1)[1:])
			if !isWhole {
				in.lost[api.Slot(slot)] = true
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copySpan copies all keys from start up to end, or none if damage is in the way.
func (in *inspection) copySpan(from, to *pebble.DB, start, end []byte) (isWhole bool, err error) {
	batch, isWritten := to.NewBatch(), false
	defer batch.Close()
	var failure, unsound error
	unread := readSpan(from, start, end, func(key, value []byte) bool {
		if in.schema.Check != nil {
			if unsound = in.schema.Check(key, value); unsound != nil {
				return false
			}
		}
		if failure = batch.Set(key, value, nil); failure == nil && batch.Len() >= copyBatchSize {
			failure, isWritten = batch.Commit(pebble.NoSync), true
			batch.Reset()
		}
		return failure == nil
	})
	switch unread = errors.Join(unread, unsound); {
	case failure != nil:
		return false, failure
	case unread == nil:
		return true, batch.Commit(pebble.NoSync)
	case !errors.Is(sticky.OpenError(ReadError(unread)), sticky.ErrDamaged):
		return false, unread
	case isWritten:
		return false, to.DeleteRange(start, end, pebble.NoSync)
	}
	return false, nil
}

func readSpan(db *pebble.DB, start, end []byte, visit func(key, value []byte) bool) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("cannot read: %v", cause)
		}
	}()
	keys, err := db.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	for ok := keys.First(); ok; ok = keys.Next() {
		var value []byte
		if value, err = keys.ValueAndErr(); err != nil || !visit(keys.Key(), value) {
			break
		}
	}
	return err
}

// openSound opens the database for reading, with the records that the inspection has found in place of its manifest and its logs.
func (in *inspection) openSound(options *pebble.Options) (*pebble.DB, error) {
	view := soundFS{FS: in.fs, memory: vfs.NewMem(), tables: slices.DeleteFunc(slices.Clone(in.names), func(name string) bool { return !isTable(name) })}
	in.records[manifestMarker+in.manifest] = nil
	in.records[formatMarker+options.FormatMajorVersion.String()] = nil
	for name, records := range in.records {
		file, err := view.memory.Create(name, vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		writer := record.NewWriter(file)
		for _, r := range records {
			_, _ = writer.WriteRecord(r) // Close returns the error
		}
		if err := errors.Join(writer.Close(), file.Close()); err != nil {
			return nil, err
		}
	}
	options = options.Clone()
	options.FS, options.Lock, options.ReadOnly, options.DisableConsistencyCheck = view, nil, true, true
	ignored := sticky.New()
	options.EventListener = Listener(ignored, "")
	options.Logger = sticky.PebbleLogger{Logger: slog.New(slog.DiscardHandler), Failure: ignored}
	return pebble.Open(in.dir, options)
}

// soundFS shows the tables of a directory, and other files from memory.
type soundFS struct {
	vfs.FS
	memory vfs.FS
	tables []string
}

// List implements vfs.FS.
func (s soundFS) List(string) ([]string, error) {
	names, err := s.memory.List("")
	return append(names, s.tables...), err
}

// Open implements vfs.FS.
func (s soundFS) Open(path string, options ...vfs.OpenOption) (vfs.File, error) {
	if isTable(s.PathBase(path)) {
		return s.FS.Open(path, options...)
	}
	return s.memory.Open(s.PathBase(path))
}

// Stat implements vfs.FS.
func (s soundFS) Stat(path string) (vfs.FileInfo, error) {
	if info, err := s.memory.Stat(s.PathBase(path)); err == nil {
		return info, nil
	}
	return s.FS.Stat(path)
}

// Lock implements vfs.FS. The directory is locked already.
func (soundFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
