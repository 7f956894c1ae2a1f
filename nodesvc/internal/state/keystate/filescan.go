package keystate

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// FileScan reads many small files of a Directory, with a fraction of the work of Directory.File if their ids ascend. One goroutine at a
// time may use it.
type FileScan struct {
	directory           *Directory
	descriptions, pages slotstore.Cursor
}

// Scan returns a FileScan. The caller closes it before the Directory.
func (d *Directory) Scan() (_ *FileScan, err error) {
	s, prefix := &FileScan{directory: d}, keyPrefix(d.key)
	if s.descriptions, err = d.view.Cursor(prefix, after(prefix)); err != nil {
		return nil, err
	}
	if s.pages, err = d.view.Cursor([]byte{partPages}, []byte{partPages + 1}); err != nil {
		return nil, errors.Join(err, s.descriptions.Close())
	}
	return s, nil
}

// Read appends all pages of a file to dst. If the file has none, or they do not fit the capacity of dst, the error is fs.ErrNotExist.
func (s *FileScan) Read(id FileID, dst []byte) ([]byte, error) {
	raw, exists, err := valueAt(s.descriptions, databaseKey(fileName(s.directory.slot, s.directory.key, id)))
	if err != nil || !exists {
		return nil, errors.Join(err, fs.ErrNotExist)
	}
	d, err := readDatabase(raw)
	if err != nil || d.version == 0 || d.staged.moving || d.info(Name{}).Size > int64(cap(dst)-len(dst)) {
		return nil, errors.Join(err, fs.ErrNotExist)
	}
	for number := uint32(1); err == nil && number <= d.content.pageCount; number++ {
		dst = dst[:len(dst)+d.content.pageSize]
		page := dst[len(dst)-d.content.pageSize:]
		if raw, exists, err = valueAt(s.pages, pageKey(d.content.id, number)); exists {
			err = joinPage(raw, page)
		} else {
			clear(page)
		}
	}
	return dst, err
}

func valueAt(cursor slotstore.Cursor, key []byte) (value []byte, exists bool, err error) {
	if err := cursor.Seek(key); err != nil {
		return nil, false, err
	}
	entry, ok, err := cursor.Entry()
	return entry.Value, ok && bytes.Equal(entry.Key, key), err
}

// Close releases the scan.
func (s *FileScan) Close() error { return errors.Join(s.descriptions.Close(), s.pages.Close()) }
