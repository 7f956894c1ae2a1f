package keystate

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// Changes is what has changed in a database.
type Changes interface {
	PageSize() int
	PageCount() uint32 // of the whole database, afterwards
	// Numbers returns the changed pages in ascending order. Pages have numbers from 1. With nil, any may have changed.
	Numbers() []uint32
	ReadPage(number uint32, dst []byte) error // len(dst) is PageSize()
}

// Records yields the records that make the stored database equal to the changed one. Pages that are equal are left out; if nothing
// differs there is no record. If changes is nil, the database was deleted. Large changes have several records, which take effect with
// the last one. No other records for this database may be applied in between.
func (s *Store) Records(name Name, changes Changes) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		w := recordWriter{store: s.Slot(name.Slot), changes: changes, yield: yield}
		w.record = record{key: name.Key, file: []byte(name.File)}
		if err := w.write(name); err != nil && !errors.Is(err, errStopped) {
			yield(nil, fmt.Errorf("cannot record changes of a database: %w", err))
		}
	}
}

// errStopped says that the caller wants no more records.
var errStopped = errors.New("stopped")

// recordWriter makes the records of one change.
type recordWriter struct {
	store   slotstore.Reader
	changes Changes
	yield   func([]byte, error) bool
	stages  bool // also a small change
	// isStaged says that parts of an earlier change are on their way, which the store may not have yet.
	isStaged bool

	record  record
	old     content // pages with which the new ones are compared
	size    int     // of the pages that patches change
	isWhole bool    // they have whole pages, see isInRun
	buffers *scratch
}

func (w *recordWriter) write(name Name) error {
	if len(name.Key) == 0 || len(name.Key) > api.KeyLengthMax || len(name.File) > FileLengthMax {
		return fmt.Errorf("the key has %d bytes, and the file's name %d: they can have at most %d and %d",
			len(name.Key), len(name.File), api.KeyLengthMax, FileLengthMax)
	}
	d, err := readDescription(w.store, name)
	if err != nil {
		return err
	}
	w.record.base = d.version
	if w.changes == nil || w.changes.PageCount() == 0 {
		if d == (database{}) && !w.isStaged {
			return nil
		}
		return w.emit(databaseDeleted)
	}
	w.record.pageSize, w.record.pageCount = w.changes.PageSize(), w.changes.PageCount()
	if !isPageSize(w.record.pageSize) {
		return fmt.Errorf("a page cannot have %d bytes", w.record.pageSize)
	}
	if d.content.pageSize == w.record.pageSize {
		w.old = d.content
	}
	w.buffers = scratches.Get().(*scratch)
	defer scratches.Put(w.buffers)
	w.buffers.patches = w.buffers.patches[:0]
	if err := w.comparePages(); err != nil {
		return err
	}
	switch {
	case w.record.part > 0 || w.size > max(changeMax, w.record.pageSize) || w.stages && w.size > 0:
		if err := w.emitPart(); err != nil {
			return err
		}
		return w.emit(changeComplete)
	case w.size > 0 || w.record.pageCount != w.old.pageCount:
		return w.emit(databaseChanged)
	default:
		return nil
	}
}

func (w *recordWriter) comparePages() error {
	numbers := w.changes.Numbers()
	if numbers != nil && w.old.id > 0 {
		last := uint32(0)
		for _, number := range numbers {
			if number <= last {
				return fmt.Errorf("changed page %d comes after page %d", number, last)
			}
			if last = number; number > w.record.pageCount {
				break // the database has become smaller since
			}
			if err := w.comparePage(number); err != nil {
				return err
			}
		}
		return nil
	}
	for number := range w.record.pageCount {
		if err := w.comparePage(number + 1); err != nil {
			return err
		}
	}
	return nil
}

// comparePage adds a page to the patches, if it has changed. If they are full, it emits them as a part of the change before.
func (w *recordWriter) comparePage(number uint32) error {
	page := w.buffers.page[:w.record.pageSize]
	if err := w.changes.ReadPage(number, page); err != nil {
		return err
	}
	isWhole := w.isInRun(number)
	if w.size+len(page) > patchesMax || w.size > 0 && isWhole != w.isWhole {
		if err := w.emitPart(); err != nil {
			return err
		}
	}
	w.isWhole = isWhole
	err := slotstore.ErrAbsent
	if number <= w.old.pageCount {
		err = w.store.Read(pageKey(w.old.id, number), func(value []byte) error {
			if len(value) <= len(page) {
				return w.addPatch(number, value, 0)
			}
			old := w.buffers.old[:len(page)]
			return errors.Join(joinPage(value, old), w.addPatch(number, old, len(value)-len(page)))
		})
	}
	if errors.Is(err, slotstore.ErrAbsent) {
		return w.addPatch(number, zeros[:len(page)], len(page))
	}
	return err
}

// isInRun reports whether a page is one of many new ones. These get records of their own, which have them as they are, so that the store
// can share the log's file. The last page is left out: it changes when a file grows.
func (w *recordWriter) isInRun(number uint32) bool {
	added := (int64(w.record.pageCount) - int64(w.old.pageCount) - 1) * int64(w.record.pageSize)
	return number > w.old.pageCount && number < w.record.pageCount && added >= blob.SizeMin
}

// addPatch adds the patch of a page, if it has changed. chain is how many bytes of patches the stored page has already.
func (w *recordWriter) addPatch(number uint32, old []byte, chain int) error {
	page := w.buffers.page[:w.record.pageSize]
	if len(old) != len(page) {
		return errPage
	}
	if bytes.Equal(old, page) {
		return nil
	}
	if w.size += len(page); w.isWhole {
		w.buffers.patches = appendWhole(appendPageHead(w.buffers.patches, number, true), page)
		return nil
	}
	head := len(w.buffers.patches)
	w.buffers.patches = appendPatch(appendPageHead(w.buffers.patches, number, false), old, page)
	if chain += len(w.buffers.patches) - head; chain > len(page)/chainShare {
		appendPageHead(w.buffers.patches[:head], number, true)
	}
	return nil
}

// zeros is what a page has before it exists.
var zeros [PageSizeMax]byte

func (w *recordWriter) emitPart() error {
	err := w.emit(changePart)
	w.record.part++
	w.size, w.buffers.patches = 0, w.buffers.patches[:0]
	return err
}

// emit yields a record of a kind.
func (w *recordWriter) emit(kind recordKind) error {
	r := w.record
	r.kind = kind
	if kind == databaseChanged || kind == changePart {
		r.patches = w.buffers.pack(w.buffers.patches)
	}
	var raw []byte
	if w.isWhole && w.size > 0 && len(r.patches) > w.size-w.size/packGain {
		r.patches = nil
		raw = appendUnpacked(r.append(nil), w.buffers.patches)
	} else {
		raw = r.append(nil)
	}
	if !w.yield(raw, nil) {
		return errStopped
	}
	return nil
}
