package slotstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tableSizeDefault is how many bytes a batch has at least that becomes a table.
	tableSizeDefault = 2 << 20
	// tableSyncSize is how many bytes of a table are written between two syncs. With a single sync at the end, other syncs would
	// wait for the whole table.
	tableSyncSize = 1 << 20
)

// tableWriter writes batches to tables.
type tableWriter struct {
	fs      vfs.FS
	path    string // of the database
	options sstable.WriterOptions
	sizeMin int // of a batch that becomes a table, in bytes; 0: none does
	count   atomic.Uint64
}

// tableCategory is the category of the tables' writes.
const tableCategory vfs.DiskWriteCategory = "stead-kv-table"

// commitLarge writes a large batch to a table, which then becomes part of the store. All writes to a Pebble database wait while a
// large batch is written to its log and synced. They need not wait for the table. The batch is durable when commitLarge returns.
func (d *database) commitLarge(batch *pebble.Batch) error {
	changes, err := changesOf(batch)
	if errors.Is(err, errNoTable) {
		return batch.Commit(d.durably)
	}
	if err != nil {
		return err
	}
	path, err := d.tables.write(changes)
	if err != nil {
		return err
	}
	if err := d.sync(); err != nil { // earlier changes must not be lost if this one is not
		return err
	}
	return d.pebble.Ingest(context.Background(), []string{path})
}

// change sets or deletes a key.
type change struct {
	key, value []byte
	deletes    bool
}

// errNoTable says that a batch deletes a range or appends to values, for which the order of its changes counts. A table has no order.
var errNoTable = errors.New("a large batch cannot be written as a table")

// changesOf returns the changes of a batch in the order of their keys, for each key the last one.
func changesOf(batch *pebble.Batch) (changes []change, err error) {
	reader := batch.Reader()
	for {
		kind, key, value, ok, err := reader.Next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if kind == pebble.InternalKeyKindRangeDelete || kind == pebble.InternalKeyKindMerge {
			return nil, errNoTable
		}
		if kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindDelete {
			return nil, fmt.Errorf("a large batch has a change of kind %s", kind)
		}
		changes = append(changes, change{key: key, value: value, deletes: kind == pebble.InternalKeyKindDelete})
	}
	slices.Reverse(changes)
	slices.SortStableFunc(changes, func(a, b change) int { return bytes.Compare(a.key, b.key) })
	return slices.CompactFunc(changes, func(a, b change) bool { return bytes.Equal(a.key, b.key) }), nil
}

// write writes changes to a new table, and returns its path.
func (w *tableWriter) write(changes []change) (path string, err error) {
	path = w.fs.PathJoin(w.path, fmt.Sprintf("temporary.%06d.dbtmp", w.count.Add(1))) // after a crash, Pebble removes such files
	file, err := w.fs.Create(path, tableCategory)
	if err != nil {
		return "", err
	}
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: tableSyncSize})
	table := sstable.NewWriter(objstorageprovider.NewFileWritable(file), w.options)
	for _, c := range changes {
		if c.deletes {
			err = table.Delete(c.key)
		} else {
			err = table.Set(c.key, c.value)
		}
		if err != nil {
			return "", errors.Join(err, table.Close())
		}
	}
	return path, table.Close()
}
