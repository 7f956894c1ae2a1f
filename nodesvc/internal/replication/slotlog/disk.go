package slotlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/nodesvc/internal/store/reclaim"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// Subdirectories of a store.
const (
	logDir    = "log"
	statesDir = "state"
	spoolDir  = "spool"
)

// Sizes of Pebble's buffers, in bytes. Most records are read soon after they were written, from a memtable, so a small cache is
// enough.
const (
	memtableSize = 16 << 20
	memtablesMax = 4
	cacheSize    = 8 << 20
)

// garbageShare: the database is compacted if half of it is trimmed records.
const garbageShare = 2

// largeRecords makes Pebble keep large records in separate files, so that compactions do not copy them each time.
var largeRecords = pebble.ValueSeparationPolicy{
	Enabled:               true,
	MinimumSize:           4 << 10, // bytes
	MaxBlobReferenceDepth: 10,
	RewriteMinimumAge:     time.Minute,
	TargetGarbageRatio:    0.3,
}

// ErrLayout says that another version of Stead has written the log, in a layout that this one cannot read.
var ErrLayout = errors.New("the log has a layout that this version of Stead does not know")

// DiskOptions are the options of OpenDisk.
type DiskOptions struct {
	FS     vfs.FS       // nil: that of the operating system. Tests use one that fails
	Logger *slog.Logger // nil: nothing is logged
	// Slots is the number of slots of the ring; 0: the highest possible. MustExist says that the directory has had a log. If a repair cannot
	// tell which slots have lost records, it marks so many as damaged.
	Slots     int
	MustExist bool
}

// disk is a backend that uses Pebble.
//
// A failed write or sync fails it for good: the kernel may have dropped the pages, so Pebble's memory may no longer match the disk.
type disk struct {
	*sticky.Error
	db        *pebble.DB
	files     *scrub.Database
	reclaimer *reclaim.Reclaimer
	purger    *scrub.Purger
	blobs     *recordBlobs
	mark      *Mark
	metas     map[api.Slot]string // as they were last written; only commit uses it
	unsynced  []api.Slot          // that commit has changed since its last sync
	buffer    [512]byte           // in which commit encodes them
	removed   removedBytes        // by commit
}

type diskStore struct {
	*writeQueue
	*stateDir
	disk  *disk
	mark  *Mark
	files *scrub.Database
}

// OpenDisk opens the store in a directory, and creates it if need be. It locks the directory: no other process can open it. If files are
// damaged it repairs them, and sets Meta.IsDamaged for each slot that may have lost writes.
func OpenDisk(path string, options DiskOptions) (Store, error) {
	if options.Logger == nil {
		options.Logger = slog.New(slog.DiscardHandler)
	}
	if options.FS == nil {
		options.FS = vfs.OnDiskFull(vfs.Default, func() { fulldisk.AwaitSpace(path, durable.DiskSpace, options.Logger) })
	}
	files := &stateDir{fs: options.FS, path: path}
	failed := sticky.New()
	backend, err := openDisk(files.join(logDir), options, failed)
	if err == nil {
		if err = files.prepare(); err != nil {
			err = errors.Join(err, backend.close())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open log %s: %w", path, err)
	}
	queue := newWriteQueue(backend, backend.blobs, trimSize, failed)
	return &diskStore{writeQueue: queue, stateDir: files, disk: backend, mark: backend.mark, files: backend.files}, nil
}

func openDisk(path string, options DiskOptions, failed *sticky.Error) (*disk, error) {
	if err := options.FS.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	opening := pebbleOptions(options, failed)
	purger := scrub.NewPurger(opening, largeRecords)
	blobs, schema := &recordBlobs{Dir: blob.Beside(options.FS, path), turn: make(chan struct{}, 1)}, schemaOf(options)
	schema.Check = blobs.check
	db, files, err := scrub.Open(path, opening, schema, failed)
	if err != nil {
		return nil, err
	}
	d := &disk{Error: failed, db: db, files: files, purger: purger, blobs: blobs, metas: make(map[api.Slot]string)}
	if err := d.checkLayout(); err != nil {
		return nil, errors.Join(err, sticky.ClosePebble(db))
	}
	if d.mark, err = loadMark(d); err == nil {
		err = d.startSweeps()
	}
	if err != nil {
		return nil, errors.Join(sticky.OpenError(err), sticky.ClosePebble(db))
	}
	d.reclaimer = reclaim.New(reclaim.Config{
		Sync: func() error { return db.LogData(nil, pebble.Sync) }, Flush: db.AsyncFlush,
		Usage:   func() reclaim.Usage { return usageOf(db) },
		Compact: func(ctx context.Context) error { return db.Compact(ctx, []byte{ownKeys}, []byte{endOfKeys}, false) },
		Failure: failed, Name: "the log", GarbageShare: garbageShare, RewriteAge: largeRecords.RewriteMinimumAge,
	})
	return d, nil
}

// usageOf returns what a database has on disk, for its Reclaimer.
func usageOf(db *pebble.DB) reclaim.Usage {
	metrics := db.Metrics()
	deleted, values := metrics.Table.Garbage, metrics.BlobFiles
	return reclaim.Usage{
		Tables: metrics.Table.Local.LiveSize, TablesDeleted: deleted.PointDeletionsBytesEstimate + deleted.RangeDeletionsBytesEstimate,
		Values: values.ValueSize, ValuesDeleted: values.ValueSize - values.ReferencedValueSize,
	}
}

func pebbleOptions(options DiskOptions, failed *sticky.Error) *pebble.Options {
	return &pebble.Options{
		FS:                          fillingFS{options.FS},
		FormatMajorVersion:          pebble.FormatValueSeparation,
		MemTableSize:                memtableSize,
		MemTableStopWritesThreshold: memtablesMax,
		CacheSize:                   cacheSize,
		Logger:                      sticky.PebbleLogger{Logger: options.Logger, Failure: failed, Database: "the log"},
		EventListener:               scrub.Listener(failed, "log"),
	}
}

// checkLayout writes the layout to a new store, and refuses a store of another layout.
func (d *disk) checkLayout() error {
	found, closer, err := d.db.Get(layoutKey)
	if err == nil {
		defer closer.Close()
		if string(found) != storeLayout && string(found) != blobsLayout {
			return fmt.Errorf("%w: %q, not %q", ErrLayout, found, storeLayout)
		}
		return nil
	}
	if !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	records, err := d.db.NewIter(nil)
	if err != nil {
		return err
	}
	hasRecords := records.First()
	if err := errors.Join(records.Error(), records.Close()); err != nil {
		return err
	}
	if hasRecords {
		return fmt.Errorf("%w: it has no version", ErrLayout)
	}
	return d.db.Set(layoutKey, []byte(storeLayout), pebble.Sync)
}

// commit does all writes in one batch. Each record is copied once, into the batch.
func (d *disk) commit(writes []*write) (err error) {
	defer d.recoverPanic(&err)
	batch := d.db.NewBatchWithSize(batchSize(writes))
	sync := pebble.NoSync
	for _, w := range writes {
		if !w.lazy {
			sync = pebble.Sync
		}
		if err := d.put(batch, w); err != nil {
			return fmt.Errorf("cannot write log of slot %d: %w", w.slot, err)
		}
	}
	d.files.Writing(d.unsynced)
	if err := d.commitMarked(batch, writes, sync); err != nil {
		return fmt.Errorf("cannot write log: %w", err)
	}
	if sync.Sync {
		d.unsynced = nil
		d.files.Writing(nil)
	}
	d.blobs.committed(writes)
	if d.removed.add(writes) {
		d.reclaimer.Deleted()
	}
	return batch.Close()
}

func batchSize(writes []*write) int {
	size := 0
	for _, w := range writes {
		size += w.size()
	}
	return size
}

func (d *disk) put(batch *pebble.Batch, w *write) error {
	if w.from < w.to || len(w.entries) > 0 {
		d.changes(w.slot)
	}
	if w.from < w.to {
		if err := batch.DeleteRange(recordKey(w.slot, w.from), recordKey(w.slot, w.to), nil); err != nil {
			return err
		}
	}
	total := w.before
	for i := range w.entries {
		entry := &w.entries[i]
		total += uint64(len(entry.Record))
		if w.pointers != nil && w.pointers[i].Size > 0 {
			entry = &Entry{Seq: entry.Seq, Epoch: entry.Epoch, Kind: entry.Kind | flagBlob, Digest: entry.Digest, Record: w.pointers[i].Append(nil)}
			if err := batch.Set(layoutKey, []byte(blobsLayout), nil); err != nil {
				return err
			}
		}
		if err := putEntry(batch, w.slot, entry, total); err != nil {
			return err
		}
	}
	if w.meta == nil {
		return nil
	}
	if err := batch.Set(commitKey(w.slot), appendCommit(d.buffer[:0], w.meta), nil); err != nil {
		return err
	}
	meta := appendMeta(d.buffer[:0], w.meta)
	if d.metas[w.slot] == string(meta) { // most writes save only the commit
		return nil
	}
	d.metas[w.slot] = string(meta)
	d.changes(w.slot)
	return batch.Set(metaKey(w.slot), meta, nil)
}

// changes notes that a slot would miss the next batch.
func (d *disk) changes(slot api.Slot) {
	if len(d.unsynced) == 0 || d.unsynced[len(d.unsynced)-1] != slot {
		d.unsynced = append(d.unsynced, slot)
	}
}

func putEntry(batch *pebble.Batch, slot api.Slot, entry *Entry, total uint64) error {
	deferred := batch.SetDeferred(recordKeySize, recordHeadSize+len(entry.Record))
	copy(deferred.Key, recordKey(slot, entry.Seq))
	putRecord(deferred.Value, entry, total)
	return deferred.Finish()
}

// recoverPanic returns a panic of Pebble as an error. Pebble reports some failed writes by a panic.
func (d *disk) recoverPanic(err *error) {
	switch cause := recover().(type) {
	case nil:
	case error:
		*err = fmt.Errorf("cannot use log: %w", cause)
	default:
		*err = fmt.Errorf("cannot use log: %v", cause)
	}
}

func (d *disk) close() error {
	d.reclaimer.Close()
	d.blobs.Close()
	if err := sticky.ClosePebble(d.db); err != nil {
		return fmt.Errorf("cannot close log: %w", err)
	}
	return nil
}

// CloseFailed closes the database of a store that has failed, which Close does not. A process that continues without the store
// needs it to end the database's goroutines. A node does not: it stops with its store.
func CloseFailed(store Store) error {
	if failed, ok := store.(*diskStore); ok {
		return failed.backend.close()
	}
	return nil
}
