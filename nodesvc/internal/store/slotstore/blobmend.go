package slotstore

import (
	"bytes"
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// Mender knows what the values of one slot mean, so that a damaged file of package blob costs less than the slot. Keys are the user's.
type Mender interface {
	// Recall returns what a value of some size may have been before any Append, or nil. The store compares it with its checksum.
	Recall(key []byte, size int) []byte
	// Lose deletes all that makes no sense without some values. Further records may have been applied since NewMender.
	Lose(batch Batch, keys [][]byte) error
}

// NewMender returns the Mender for a slot with damaged values. A read of one of these fails the store.
type NewMender func(store Store, slot api.Slot, damaged [][]byte) (Mender, error)

// damagedBlob has the values of one file that cannot be read.
type damagedBlob struct {
	file     *blobFile
	keys     [][]byte // the user's
	pointers []blob.Pointer
}

func (s *pebbleStore) MendFiles() (err error) {
	if s.newMender == nil || s.areBlobsMended {
		return nil
	}
	defer s.db.recoverPanic(&err)
	return s.blobs.Sweep(context.Background(), func(context.Context) error { return s.mendBlobs() })
}

func (s *pebbleStore) mendBlobs() error {
	bySlot := make(map[api.Slot][]*blobFile)
	for _, f := range s.blobs.where(func(*blobFile) bool { return true }) {
		bySlot[f.slot()] = append(bySlot[f.slot()], f)
	}
	for slot, files := range bySlot {
		if err := s.mendSlot(slot, files); err != nil {
			return err
		}
	}
	s.areBlobsMended = true
	return nil
}

func (s *pebbleStore) mendSlot(slot api.Slot, files []*blobFile) error {
	damaged, keys, err := s.blobs.findDamaged(files)
	if err != nil || len(damaged) == 0 {
		return err
	}
	mender, err := s.newMender(s, slot, keys)
	if err != nil {
		return err
	}
	var written []*blobFile
	for _, d := range damaged {
		recall := func(i int) []byte { return mender.Recall(d.keys[i], int(d.pointers[i].Size)) }
		if err := s.blobs.Mend(d.pointers, recall); err != nil {
			s.logger.Warn("cannot write a damaged file again", "path", s.blobs.Path(d.file.name), "error", err)
		}
		written = append(written, d.file)
	}
	damaged, lost, err := s.blobs.findDamaged(written)
	if err != nil {
		return err
	}
	s.logger.Warn("the store has mended what it can of damaged files", "slot", slot, "mended_values", len(keys)-len(lost), "lost_values", len(lost))
	if len(lost) == 0 {
		return nil
	}
	return s.blank(slot, damaged, loss{lost, mender})
}

// findDamaged returns the files with values that cannot be read, and the keys of all these values.
func (b *blobs) findDamaged(files []*blobFile) (damaged []damagedBlob, keys [][]byte, err error) {
	for _, f := range files {
		d, err := b.examine(f)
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

func (b *blobs) examine(f *blobFile) (damagedBlob, error) {
	all, found := damagedBlob{}, damagedBlob{file: f}
	err := b.eachPointerTo(f, func(key []byte, p blob.Pointer) { all.add(bytes.Clone(key[slotPrefixSize:]), p) })
	if err != nil {
		return found, err
	}
	unpaced := func(int) error { return nil }
	if err := b.Verify(all.pointers, unpaced); !errors.Is(err, sticky.ErrDamaged) {
		return found, err
	}
	for i, p := range all.pointers {
		switch err := b.Verify([]blob.Pointer{p}, unpaced); {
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
