package keystate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The pages of an image are staged under new ids, one for each file, which follow each other. So the record that replaces the key
// changes only descriptions and values, in one batch.
//
// Until then the key has a description named stagedName, which no file can have. It has no version, so it is no database. Its staged
// change has the first id, the number of files as its page count, and the number of parts.
const stagedName = "/"

// stagedRecord returns a record of kind imageStaged, without its block.
func stagedRecord(key []byte, part, files uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(appendRecordHead(nil, imageStaged, key), part), files)
}

// DiscardRecord returns the record that deletes the staged pages of an image.
func DiscardRecord(key []byte) []byte { return stagedRecord(key, 0, 0) }

// StagedKeys returns the keys of a slot for which pages of an image are staged: a copy is in progress, or was broken off.
func (s *Store) StagedKeys(slot api.Slot) (keys [][]byte, err error) {
	for entry, err := range s.Slot(slot).Range([]byte{partDatabases}, []byte{partDatabases + 1}) {
		if err != nil {
			return nil, err
		}
		if !bytes.HasSuffix(entry.Key, []byte(stagedName)) {
			continue
		}
		if name, _ := readDatabaseKey(entry.Key); name.File == stagedName {
			keys = append(keys, bytes.Clone(name.Key))
		}
	}
	return keys, nil
}

// eachPage calls do for the pages of a block.
func eachPage(block []byte, do func(index, number uint32, page []byte) error) error {
	size, err := s2.DecodedLen(block)
	if err != nil || size > blockSize+pageHeadSize+PageSizeMax {
		return errors.Join(errImage, err)
	}
	buffers := scratches.Get().(*scratch)
	defer scratches.Put(buffers)
	raw, err := buffers.unpack(block, size)
	if err != nil {
		return err
	}
	for in := (decoder{rest: raw}); len(in.rest) > 0; {
		index, number, size := in.number(), in.number(), int(in.number())
		if in.short || !isPageSize(size) || size > len(in.rest) || number == 0 {
			return errImage
		}
		if err := do(index, number, in.rest[:size]); err != nil { // with its capacity, by which the store finds it in the record
			return err
		}
		in.rest = in.rest[size:]
	}
	return nil
}

// applyStaged applies a record of kind imageStaged. Its page count is the number of files.
func (s *Store) applyStaged(slot api.Slot, seq ownership.Seq, r record) error {
	name := Name{Slot: slot, Key: r.key, File: stagedName}
	d, err := readDescription(s.Slot(slot), name)
	if err != nil {
		return err
	}
	if r.part > 0 && (r.part != d.staged.parts || r.pageCount != d.staged.pageCount) {
		return s.skip(slot, seq)
	}
	if r.part == 0 && d.staged.parts > 0 {
		defer s.Reclaim()
	}
	return s.Update(slot, seq, func(batch slotstore.Batch) error {
		if r.part == 0 {
			if deleteImage(batch, d); r.pageCount == 0 {
				batch.Delete(databaseKey(name))
				return nil
			}
			d.staged = staged{id: nextNumber(batch), pageSize: PageSizeMin, pageCount: r.pageCount}
			putNumber(batch.Header(), d.staged.id+uint64(r.pageCount)-1)
		}
		d.staged.parts++
		batch.Set(databaseKey(name), d.append(nil))
		return batch.AheadOf(r.raw, func(ahead slotstore.Batch) error { return stagePages(ahead, d.staged, r.patches) })
	})
}

func stagePages(batch slotstore.Batch, image staged, block []byte) error {
	return eachPage(block, func(index, number uint32, page []byte) error {
		if index >= image.pageCount {
			return errImage
		}
		if !bytes.Equal(page, zeros[:len(page)]) {
			batch.Set(pageKey(image.id+uint64(index), number), page)
		}
		return nil
	})
}

// deleteImage deletes the pages that a description named stagedName stands for.
func deleteImage(batch slotstore.Batch, d database) {
	if d.staged.parts > 0 {
		batch.DeleteRange(pageKey(d.staged.id, 0), pageKey(d.staged.id+uint64(d.staged.pageCount), 0))
	}
}

// applyReplacement applies a record of kind keyReplaced.
func (s *Store) applyReplacement(slot api.Slot, seq ownership.Seq, r record) error {
	image, err := readDescription(s.Slot(slot), Name{Key: r.key, File: stagedName})
	if err != nil {
		return err
	}
	files := r.manifest.files
	if len(files) > 0 && (r.part != image.staged.parts || len(files) != int(image.staged.pageCount)) {
		return s.skip(slot, seq)
	}
	_, err = valueIn(s.Slot(slot), r.key)
	hadValue := !errors.Is(err, fs.ErrNotExist)
	changed, hadFiles := make(map[string]bool), false
	replaced := s.totals.replacing(slot, r.key)
	err = s.Update(slot, seq, func(batch slotstore.Batch) error {
		if len(files) == 0 {
			deleteImage(batch, image)
		}
		if err := deleteKey(batch, s.Slot(slot), r.key, changed); err != nil {
			return err
		}
		hadFiles = len(changed) > 0
		setKey(batch, r.key, r.manifest, image.staged.id, changed)
		return nil
	})
	if replaced(); err != nil {
		return err
	}
	if hadValue || hadFiles || len(files) == 0 {
		s.Reclaim()
	}
	for file := range changed {
		if name := (Name{Slot: slot, Key: r.key, File: file}); !name.IsInDirectory() {
			s.hooks.changed(name, nil)
		}
	}
	if hadValue || r.manifest.value != nil {
		s.hooks.valueChanged(ValueChange{Slot: slot, Key: r.key, part: r.manifest.value})
	}
	return nil
}

// deleteKey deletes all that a key has, except the staged pages of an image. It adds the files that existed to changed.
func deleteKey(batch slotstore.Batch, stored slotstore.Reader, key []byte, changed map[string]bool) error {
	modes := valueKey(modeKey(Name{Key: key}))
	batch.DeleteRange(modes, after(modes))
	batch.Delete(valueKey(key))
	return eachDatabase(stored, key, func(name Name, d database) error {
		if batch.Delete(databaseKey(name)); name.File != stagedName {
			deletePages(batch, d.content)
			deletePages(batch, d.staged.content)
		}
		if d.version > 0 {
			changed[name.File] = true
		}
		return nil
	})
}

// setKey gives a key the files whose pages are staged from firstID on, and adds them to changed.
func setKey(batch slotstore.Batch, key []byte, m manifest, firstID uint64, changed map[string]bool) {
	for i, file := range m.files {
		name, d := Name{Key: key, File: file.name}, database{version: nextNumber(batch), content: file.content}
		d.content.id = firstID + uint64(i)
		batch.Set(databaseKey(name), d.append(nil))
		if changed[file.name] = true; file.mode != 0 {
			batch.Set(valueKey(modeKey(name)), appendPart(nil, appendMode(nil, file.mode)))
		}
	}
	if m.value != nil {
		batch.Set(valueKey(key), m.value)
	}
}
