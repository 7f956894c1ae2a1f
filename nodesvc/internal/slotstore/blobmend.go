package slotstore

import (
	"bytes"
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/blob"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Mender knows what the values of one slot mean, so that a damaged file of package blob costs less than the slot. Keys are the user's.
type Mender interface {
	// Recall returns what a value of some size may have been before any Append, or nil. The store compares it with its checksum.
	Recall(key []byte, size int) []byte
	// Lose deletes all that makes no sense without some values. Further records may have been applied since NewMender.
	Lose(batch *Batch, keys [][]byte) error
}

// NewMender returns the Mender for a slot with damaged values. A read of one of these fails the store.
type NewMender func(store *Store, slot api.Slot, damaged [][]byte) (Mender, error)

// damagedBlob has the values of one file that cannot be read.
type damagedBlob struct {
	file     *blobFile
	keys     [][]byte // the user's
	pointers []blob.Pointer
}

// MendFiles reads all files of package blob, and mends those that are damaged, unless Open has done so. A slot that loses values by that
// is partial. The node calls it after damage anywhere, before it opens the log, which may share these files.
func (s *Store) MendFiles() (err error) {
	if s.blobs == nil || s.blobs.newMender == nil || s.blobs.areMended {
		return nil
	}
	defer s.recoverPanic(&err)
	return s.blobs.Sweep(context.Background(), func(context.Context) error { return s.mendBlobs() })
}

func (s *Store) mendBlobs() error {
	bySlot := make(map[api.Slot][]*blobFile)
	for _, f := range s.blobs.where(func(*blobFile) bool { return true }) {
		bySlot[f.slot()] = append(bySlot[f.slot()], f)
	}
	for slot, files := range bySlot {
		if err := s.mendSlot(slot, files); err != nil {
			return err
		}
	}
	s.blobs.areMended = true
	return nil
}

func (s *Store) mendSlot(slot api.Slot, files []*blobFile) error {
	damaged, keys, err := s.findDamaged(files)
	if err != nil || len(damaged) == 0 {
		return err
	}
	mender, err := s.blobs.newMender(s, slot, keys)
	if err != nil {
		return err
	}
	var written []*blobFile
	for _, d := range damaged {
		recall := func(i int) []byte { return mender.Recall(d.keys[i], int(d.pointers[i].Size)) }
		if err := s.blobs.Mend(d.pointers, recall); err != nil {
			s.blobs.logger.Warn("cannot write a damaged file again", "path", s.blobs.Path(d.file.name), "error", err)
		}
		written = append(written, d.file)
	}
	damaged, lost, err := s.findDamaged(written)
	if err != nil {
		return err
	}
	s.blobs.logger.Warn("the store has mended what it can of damaged files", "slot", slot, "mended_values", len(keys)-len(lost), "lost_values", len(lost))
	if len(lost) == 0 {
		return nil
	}
	return s.blank(slot, damaged, loss{lost, mender})
}

// findDamaged returns the files with values that cannot be read, and the keys of all these values.
func (s *Store) findDamaged(files []*blobFile) (damaged []damagedBlob, keys [][]byte, err error) {
	for _, f := range files {
		d, err := s.examine(f)
		if err != nil {
			return nil, nil, err
		}
		if len(d.keys) > 0 {
			damaged = append(damaged, d)
			keys = append(keys, d.keys...)
		}
	}
	return damaged, keys, nil
}

func (s *Store) examine(f *blobFile) (damagedBlob, error) {
	all, found := damagedBlob{}, damagedBlob{file: f}
	err := s.eachPointerTo(f, func(key []byte, p blob.Pointer) { all.add(bytes.Clone(key[slotPrefixSize:]), p) })
	if err != nil {
		return found, err
	}
	unpaced := func(int) error { return nil }
	if err := s.blobs.Verify(all.pointers, unpaced); !errors.Is(err, sticky.ErrDamaged) {
		return found, err
	}
	for i, p := range all.pointers {
		switch err := s.blobs.Verify([]blob.Pointer{p}, unpaced); {
		case errors.Is(err, sticky.ErrDamaged):
			found.add(all.keys[i], p)
		case err != nil:
			return found, err
		}
	}
	return found, nil
}

func (d *damagedBlob) add(key []byte, p blob.Pointer) {
	d.keys = append(d.keys, key)
	d.pointers = append(d.pointers, p)
}
