package slotstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/nodesvc/internal/store/reclaim"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// largeValues has Pebble keep large values in separate files. In a table they would be read together with small values beside them,
// and copied by every compaction.
var largeValues = pebble.ValueSeparationPolicy{
	Enabled:               true,
	MinimumSize:           16 << 10, // bytes
	MaxBlobReferenceDepth: 10,
	RewriteMinimumAge:     15 * time.Minute,
	TargetGarbageRatio:    0.2,
}

// garbageShare: the store is compacted if a quarter of it is deleted.
const garbageShare = 4

// Sizes of Pebble's buffers, in bytes. A store in memory needs only a small cache.
const (
	memtableSize    = 16 << 20
	memtablesMax    = 4       // not on disk yet: with more, writes wait
	walSyncSize     = 1 << 20 // Pebble syncs its log before it begins the next one, while writes wait
	cacheSize       = 64 << 20
	cacheSizeMemory = 8 << 20
	bloomBits       = 10 // per key: then about 1 % of the reads of missing entries go to disk
)

// A flush of a store with files has a few pages of each, so a merge rewrites all of the next level. Such a store merges after four flushes;
// Pebble's default is two.
const (
	filesMergeThreshold = 2 * 4 // Pebble counts each flush twice
	filesStopThreshold  = 16    // flushes that are not merged: with more, writes wait
)

// ErrLayout says that another version of Stead has written the store, in a layout that this one cannot read.
var ErrLayout = errors.New("the store has a layout that this version of Stead does not know")

// Open opens a store, and creates it if need be. If its files are damaged it repairs them: each slot then has the state after one of its
// records, or none, or is partial (see IsPartial). Damage says so.
//
//go:noinline
func Open(config Config) (Store, error) {
	s, err := open(config)
	if err != nil {
		return nil, err // not a nil *pebbleStore
	}
	return s, nil
}

func open(config Config) (*pebbleStore, error) {
	if config.Memory {
		return openMemory(config)
	}
	if config.Scratch {
		return openScratch(config)
	}
	s, err := openOnDisk(config)
	if errors.Is(scrub.ReadError(err), sticky.ErrDamaged) && !errors.Is(err, scrub.ErrBeyondRepair) {
		return openOnDisk(config) // the first reads have found damage, which is repaired now
	}
	return s, err
}

func openOnDisk(config Config) (*pebbleStore, error) {
	dir, fs, logger := config.Dir, config.FS, config.Logger
	if fs == nil {
		fs = vfs.OnDiskFull(vfs.Default, func() { fulldisk.AwaitSpace(dir, durable.DiskSpace, logger) })
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create store %s: %w", dir, err)
	}
	lock, err := pebble.LockDirectory(dir, fs)
	if err != nil {
		return nil, fmt.Errorf("cannot open store %s: %w: %w", dir, durable.ErrLocked, err)
	}
	s := newStore(config)
	s.db.lock, s.db.durably = lock, pebble.Sync
	if s.format.Owner != nil {
		s.blobs = newBlobs(blob.Beside(fs, dir), s.format)
		s.blobs.db = &s.db
		s.newMender, s.logger = config.NewMender, logger
	}
	options := s.options(fs, logger)
	options.Lock = lock
	if err := s.open(dir, options); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	s.db.tables.fs, s.db.tables.path, s.db.tables.sizeMin = fs, dir, cmp.Or(config.TableSize, tableSizeDefault)
	s.db.tables.options = sstable.WriterOptions{TableFormat: s.db.pebble.TableFormat(), FilterPolicy: bloom.FilterPolicy(bloomBits)}
	return s, nil
}

func newStore(config Config) *pebbleStore {
	failure := sticky.New()
	s := &pebbleStore{
		Error: failure, format: config.Format, isScratch: config.Scratch, restoreBatch: cmp.Or(config.RestoreBatch, restoreBatchDefault),
		db: database{failure: failure, durably: pebble.NoSync, cache: new(valueCache)},
	}
	s.deletions.db = &s.db
	return s
}

func openMemory(config Config) (*pebbleStore, error) {
	s := newStore(config)
	options := s.options(vfs.NewMem(), config.Logger)
	options.DisableWAL, options.CacheSize = true, cacheSizeMemory
	if err := s.open("", options); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *pebbleStore) open(path string, options *pebble.Options) (err error) {
	if s.db.lock == nil { // nothing outlives the process
		s.db.pebble, err = scrub.OpenPebble(path, options)
	} else {
		schema := scrub.Schema{SlotPrefixes: []byte{slotRecords}, Slots: 1 << 16, LayoutKey: layoutKey, Layout: []byte(s.format.Layout)}
		if s.newMender == nil { // with a Mender, the files are read after the repair instead
			schema.Check = s.blobs.checker(s.format)
		}
		s.db.pebble, s.files, err = scrub.Open(path, options, schema, s.Error)
	}
	if err != nil {
		return fmt.Errorf("cannot open store %s: %w", path, err)
	}
	db := s.db.pebble
	s.reclaimer = reclaim.New(reclaim.Config{
		Sync: s.Sync, Flush: db.AsyncFlush, Usage: func() reclaim.Usage { return usageOf(db) },
		Compact: func(ctx context.Context) error { return db.Compact(ctx, []byte{0}, []byte{0xff}, false) },
		Failure: s.Error, Name: "the store", GarbageShare: garbageShare, RewriteAge: largeValues.RewriteMinimumAge,
	})
	if err = s.checkLayout(); err == nil {
		err = errors.Join(s.deletions.load(), s.loadBlobs(), s.dropUnfinished())
	}
	if err != nil {
		s.stopWork()
		return errors.Join(fmt.Errorf("cannot open store %s: %w", path, err), sticky.ClosePebble(db))
	}
	return nil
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

func (s *pebbleStore) options(fs vfs.FS, logger *slog.Logger) *pebble.Options {
	options := &pebble.Options{
		FS:                          fs,
		FormatMajorVersion:          pebble.FormatValueSeparation,
		MemTableSize:                memtableSize,
		MemTableStopWritesThreshold: memtablesMax,
		WALBytesPerSync:             walSyncSize,
		CacheSize:                   cacheSize,
		Merger:                      joinValues,
		Logger:                      sticky.PebbleLogger{Logger: logger, Failure: s.Error, Database: "the store"},
		EventListener:               scrub.Listener(s.Error, "store"),
	}
	s.db.stalls.follow(options.EventListener)
	if s.format.Owner != nil {
		options.L0CompactionThreshold = filesMergeThreshold
		options.L0StopWritesThreshold = filesStopThreshold
	}
	for i := range options.Levels {
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBits)
	}
	s.purger = scrub.NewPurger(options, largeValues)
	return options
}

// checkLayout writes the layout to a new store, and refuses a store of another layout.
func (s *pebbleStore) checkLayout() error {
	found, closer, err := s.db.pebble.Get(layoutKey)
	if err == nil {
		defer closer.Close()
		if string(found) == s.format.Layout || s.blobs != nil && string(found) == s.format.Layout+blobsLayout {
			return nil
		}
		if refused := s.format.Refused[string(found)]; refused != nil {
			return refused
		}
		return fmt.Errorf("%w: %q, not %q", ErrLayout, found, s.format.Layout)
	}
	if !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	empty, err := s.db.isEmpty()
	if err != nil {
		return err
	}
	if !empty {
		return fmt.Errorf("%w: it has no version", ErrLayout)
	}
	return s.db.pebble.Set(layoutKey, []byte(s.format.Layout), s.db.durably)
}

func (d *database) isEmpty() (bool, error) {
	records, err := d.pebble.NewIter(nil)
	if err != nil {
		return false, err
	}
	empty := !records.First()
	return empty, errors.Join(records.Error(), records.Close())
}

// dropUnfinished drops the slots that were being restored when the last process ended.
func (s *pebbleStore) dropUnfinished() error {
	var unfinished []api.Slot
	err := s.eachHeader(func(slot api.Slot, h slotHeader) {
		if _, isPartial := s.losses.Load(slot); h.restoring && !isPartial {
			unfinished = append(unfinished, slot)
		}
	})
	for _, slot := range unfinished {
		err = errors.Join(err, s.Drop(slot))
	}
	return err
}

// eachHeader calls each with the header of every slot that has records.
func (s *pebbleStore) eachHeader(each func(api.Slot, slotHeader)) error {
	records, err := s.db.pebble.NewIter(nil)
	if err != nil {
		return err
	}
	for slot := range 1 << 16 {
		from := headerKey(api.Slot(slot))
		if !records.SeekGE(from) {
			break
		}
		if string(records.Key()) != string(from) {
			continue
		}
		h, err := s.format.readHeader(records.Value())
		if err != nil {
			return errors.Join(err, records.Close())
		}
		each(api.Slot(slot), h)
	}
	return errors.Join(records.Error(), records.Close())
}
