package dbfile

import (
	"crypto/rand"
	"encoding/binary"
	"errors"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// append commits pages to the log, as a connection does: readers that have begun keep their state. The File has the writer's lock, and
// has read the whole log.
func (w *logs) append(content dbformat.Content, numbers []uint32) error {
	if w.log.File == nil || !w.isSame() || !w.header.IsValid() {
		return dbdisk.ErrBusy // connections use a log that was deleted
	}
	log, err := dbdisk.OpenWritable(w.path + dbpath.LogSuffix)
	if err != nil {
		return err
	}
	defer log.Close()
	l := w.frames
	if l.Sum = w.header.Sum(); l.Frames == 0 {
		if err := l.Restart(log, content.PageSize()); err != nil {
			return err
		}
	}
	before := l.Frames
	if err := l.Write(log, content, numbers); err != nil {
		return err
	}
	if err := wal.AddToIndex(w.index.File, before, numbers); err != nil {
		return err
	}
	header := wal.NewIndexHeader(&l, w.header.Commits()+1)
	if _, err := w.index.WriteAt(header[:], wal.IndexHeaderSize); err != nil { // readers begin with the first copy
		return err
	}
	_, err = w.index.WriteAt(header[:], 0)
	return err
}

// discard ends the log or journal. The caller has locked everyone out.
func (w *logs) discard(held hold) error {
	if held == holdAlone {
		return dbdisk.RemoveBesides(w.path)
	}
	// The index goes first: if the process ends after it, no connection reads the old log.
	var random [12]byte
	rand.Read(random[:])
	info := wal.EmptyIndex([8]byte(random[:]), binary.NativeEndian.Uint32(random[8:]))
	if _, err := w.index.WriteAt(info[:], 0); err != nil || w.log.File == nil {
		return err
	}
	log, err := dbdisk.OpenWritable(w.path + dbpath.LogSuffix)
	if err != nil {
		return err
	}
	return errors.Join(log.Truncate(0), log.Close())
}
