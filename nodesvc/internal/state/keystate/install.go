package keystate

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"

	"github.com/stead-io/stead/api"
)

var errImage = errors.New("the image of the key is damaged, or one of another version")

// NamesCheckedBy sets the function with which Install checks that a key can have a database.
func (s *Store) NamesCheckedBy(check func(Name) error) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.checkName = check
}

// Install implements nodesvc.Keyed. It checks each record before it yields it, since a malformed one would stop all replicas. If the
// image is broken off, it yields a record that deletes what it has staged, and then the error.
func (s *Store) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return s.InstallEdited(slot, key, image, nil)
}

// InstallEdited is Install with a function that replaces the image's value. Nil stands for no value.
func (s *Store) InstallEdited(slot api.Slot, key []byte, image io.Reader, edit func(value []byte) ([]byte, error)) iter.Seq2[[]byte, error] {
	return s.Stamped(slot, key, func(yield func([]byte, error) bool) {
		i := installer{store: s, slot: slot, key: key, yield: yield, edit: edit}
		err := i.install(image)
		if err != nil && !errors.Is(err, errStopped) && (i.parts == 0 || yield(DiscardRecord(key), nil)) {
			yield(nil, err)
		}
	})
}

// EachPage calls do for the pages of the directory in an image, in their order. Those of the Index come first.
func EachPage(image io.Reader, do func(id FileID, number uint32, page []byte) error) error {
	in := &imageReader{from: image}
	m, err := in.readManifest()
	for block := []byte(nil); err == nil; {
		if block, err = in.readField(block[:0], 2*blockSize); err != nil || len(block) == 0 {
			break
		}
		err = eachPage(block, func(index, number uint32, page []byte) error {
			if int(index) >= len(m.files) || !isFileName(m.files[index].name) {
				return nil
			}
			return do(FileID(readNumber([]byte(m.files[index].name[len(fileMark):]))), number, page)
		})
	}
	return err
}

// installer makes the records of an image.
type installer struct {
	store *Store
	slot  api.Slot
	key   []byte
	yield func([]byte, error) bool
	edit  func([]byte) ([]byte, error) // may be nil

	manifest
	parts      uint32 // that were yielded
	file, page uint32 // the index of the file that is being read, and how many of its pages were
}

func (i *installer) install(image io.Reader) error {
	if len(i.key) == 0 || len(i.key) > api.KeyLengthMax || reservedPrefix(i.key) != "" {
		return api.NewProblem(api.CodeBadKey, "the key is reserved, or does not have 1 to %d bytes", api.KeyLengthMax)
	}
	if image != nil {
		in := &imageReader{from: image}
		if err := i.readManifest(in); err != nil {
			return err
		}
		if err := i.stageBlocks(in); err != nil {
			return err
		}
	}
	last := binary.BigEndian.AppendUint32(appendRecordHead(nil, keyReplaced, i.key), i.parts)
	i.yield(i.manifest.append(last), nil)
	return nil
}

func (i *installer) readManifest(in *imageReader) (err error) {
	if i.manifest, err = in.readManifest(); err != nil {
		return err
	}
	value, err := i.unpacked()
	if err == nil && i.edit != nil {
		value, err = i.edit(value)
		i.setValue(value)
	}
	return cmp.Or(err, i.checkNames())
}

// ValueOfImage returns the value in an image, or nil.
func ValueOfImage(image io.Reader) ([]byte, error) {
	m, err := (&imageReader{from: image}).readManifest()
	if err != nil {
		return nil, err
	}
	return m.unpacked()
}

func (i *installer) checkNames() error {
	i.store.hooks.mu.RLock()
	check := i.store.hooks.checkName
	i.store.hooks.mu.RUnlock()
	for _, file := range i.files {
		name := Name{Slot: i.slot, Key: i.key, File: file.name}
		if file.mode != 0 && len(modeKey(name)) > api.KeyLengthMax {
			return api.NewProblem(api.CodeBadKey, "the key is too long to have the database %q", api.Truncate(file.name))
		}
		if check != nil && !name.IsInDirectory() {
			if err := check(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// stageBlocks yields a record for each block, and reads the image to its end.
func (i *installer) stageBlocks(in *imageReader) error {
	for {
		head := stagedRecord(i.key, i.parts, uint32(len(i.files)))
		record, err := in.readField(head, 2*blockSize)
		if err != nil {
			return err
		}
		if len(record) == len(head) {
			break
		}
		if err := eachPage(record[len(head):], i.checkPage); err != nil {
			return errImage
		}
		if i.parts++; !i.yield(record, nil) {
			return errStopped
		}
	}
	if int(i.file) != len(i.files) {
		return errImage
	}
	return in.readEnd()
}

// checkPage returns an error unless a page is the next one of the manifest.
func (i *installer) checkPage(index, number uint32, page []byte) error {
	if index != i.file || int(index) >= len(i.files) || number != i.page+1 || len(page) != i.files[index].pageSize {
		return errImage
	}
	if i.page++; i.page == i.files[index].pageCount {
		i.file, i.page = i.file+1, 0
	}
	return nil
}

// imageReader reads an image, and sums it.
type imageReader struct {
	from io.Reader
	sum  uint32
}

func (r *imageReader) readManifest() (m manifest, err error) {
	mark, err := r.read(nil, len(imageMark))
	if err != nil {
		return m, err
	} else if string(mark) != imageMark {
		return m, errImage
	}
	raw, err := r.readField(nil, manifestMax)
	if err != nil {
		return m, err
	}
	m, ok := readManifest(&decoder{rest: raw})
	if !ok {
		return m, errImage
	}
	return m, nil
}

// read appends so many bytes to dst.
func (r *imageReader) read(dst []byte, count int) ([]byte, error) {
	at := len(dst)
	dst = append(dst, make([]byte, count)...)
	if _, err := io.ReadFull(r.from, dst[at:]); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("cannot read the image of the key: %w", err)
	}
	r.sum = crc32.Update(r.sum, imageTable, dst[at:])
	return dst, nil
}

// readField appends the bytes to dst that follow their length.
func (r *imageReader) readField(dst []byte, limit uint32) ([]byte, error) {
	raw, err := r.read(nil, 4)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(raw)
	if length > limit {
		return nil, api.NewProblem(api.CodeTooLarge, "a part of the key's image has %d bytes, and can have at most %d", length, limit)
	}
	return r.read(dst, int(length))
}

// readEnd checks the sum, and that nothing follows it.
func (r *imageReader) readEnd() error {
	sum := r.sum
	raw, err := r.read(nil, 4)
	if err != nil {
		return err
	}
	more, err := io.CopyN(io.Discard, r.from, 1)
	switch {
	case more > 0 || binary.BigEndian.Uint32(raw) != sum:
		return errImage
	case err != io.EOF:
		return fmt.Errorf("cannot read the image of the key: %w", err)
	}
	return nil
}
