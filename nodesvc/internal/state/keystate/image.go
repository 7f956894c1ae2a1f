package keystate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// An image is the state of a key. It names neither the key nor its slot. Numbers are big-endian.
//
//	imageMark | length u32 | manifest | for each block: length u32 | block | 0 u32 | CRC-32C of all bytes before it u32
//
//	manifest  files u32 | for each file: length u16 | name | page size u32 | page count u32 | mode u16 | the value as one part, if any
//	block     an S2 block of: for each page: index of the file u32 | number u32 | size u32 | page
//
// The blocks have every page once, in order. Records carry the manifest and the blocks as they are, see replace.go.
const imageMark = "stead-key-image\x01"

const (
	// blockSize is how many bytes a block has unpacked, give or take a page. The store writes so many as a table.
	blockSize = 5 << 19
	// pageHeadSize is what precedes a page in a block.
	pageHeadSize = 4 + 4 + 4
	// manifestMax is the size of the largest manifest: a record must have room for it.
	manifestMax = ValueSizeMax + 60<<10
)

var imageTable = crc32.MakeTable(crc32.Castagnoli)

// manifest is all of a key's state except its pages.
type manifest struct {
	files []manifestFile
	value []byte // a part; nil: the key has no value
}

// manifestFile is a database, or a file of a directory.
type manifestFile struct {
	name    string
	content             // without an id
	mode    fs.FileMode // 0: none is stored
}

func (m manifest) append(dst []byte) []byte {
	order := binary.BigEndian
	dst = order.AppendUint32(dst, uint32(len(m.files)))
	for _, file := range m.files {
		dst = append(order.AppendUint16(dst, uint16(len(file.name))), file.name...)
		dst = order.AppendUint32(order.AppendUint32(dst, uint32(file.pageSize)), file.pageCount)
		dst = order.AppendUint16(dst, uint16(file.mode))
	}
	return append(dst, m.value...)
}

// unpacked returns the value, or nil.
func (m manifest) unpacked() (value []byte, err error) {
	if m.value == nil {
		return nil, nil
	} else if value, err = unpackValue(m.value); err != nil {
		return nil, errImage
	}
	return value, nil
}

func (m *manifest) setValue(value []byte) {
	if m.value = nil; value != nil {
		m.value = appendPart(nil, value)
	}
}

// readManifest reads the rest of a record or field as a manifest, which shares its memory.
func readManifest(in *decoder) (m manifest, ok bool) {
	for range in.number() {
		file := manifestFile{name: string(in.bytes(in.length()))}
		file.pageSize, file.pageCount, file.mode = int(in.number()), in.number(), fs.FileMode(in.length())
		isInOrder := len(m.files) == 0 || m.files[len(m.files)-1].name < file.name
		if in.short || !isInOrder || len(file.name) > FileLengthMax || file.name == stagedName || !isPageSize(file.pageSize) || file.pageCount == 0 {
			return manifest{}, false
		}
		m.files = append(m.files, file)
	}
	if len(in.rest) > 0 {
		m.value, in.rest = in.rest, nil
	}
	return m, !in.short && (m.value == nil || isPart(m.value))
}

// keyView is the state of a key at one moment.
type keyView struct {
	view slotstore.View
	key  []byte
	manifest
}

// WritesPausedBy sets the function with which ViewKey waits for a moment between two requests of a key.
func (s *Store) WritesPausedBy(pause func(slot api.Slot, key []byte) (resume func())) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.pauseWrites = pause
}

// ViewKey implements nodesvc.Keyed.
func (s *Store) ViewKey(slot api.Slot, key []byte) (nodesvc.View, error) {
	s.hooks.mu.RLock()
	pause := s.hooks.pauseWrites
	s.hooks.mu.RUnlock()
	return s.viewKey(slot, key, pause)
}

// ViewKeyNow is ViewKey without waiting for a moment between two requests. It is for a caller that keeps records of the key away.
func (s *Store) ViewKeyNow(slot api.Slot, key []byte) (nodesvc.View, error) {
	return s.viewKey(slot, key, nil)
}

// ViewKeyWith is ViewKeyNow for a key as if it had another value, which may be nil.
func (s *Store) ViewKeyWith(slot api.Slot, key, value []byte) (nodesvc.View, error) {
	view, err := s.ViewKeyNow(slot, key)
	if err == nil {
		view.(*keyView).setValue(value)
	}
	return view, err
}

func (s *Store) viewKey(slot api.Slot, key []byte, pause func(api.Slot, []byte) (resume func())) (nodesvc.View, error) {
	view, err := s.viewBetweenWrites(slot, key, pause)
	if err != nil {
		return nil, err
	}
	v := &keyView{view: view, key: bytes.Clone(key)}
	if err = errors.Join(v.readFiles(), v.readValue()); err == nil && len(v.files) == 0 && v.value == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = view.Close() // it has only read
		return nil, err
	}
	return v, nil
}

func (s *Store) viewBetweenWrites(slot api.Slot, key []byte, pause func(api.Slot, []byte) (resume func())) (slotstore.View, error) {
	if pause != nil {
		defer pause(slot, key)()
	}
	defer s.commits.lockSlot(slot)()
	return s.OpenView(slot)
}

func (v *keyView) readFiles() error {
	return eachDatabase(v.view, v.key, func(name Name, d database) error {
		if d.version == 0 {
			return nil
		}
		file := manifestFile{name: name.File, content: (&Database{database: d}).now()}
		if !name.IsInDirectory() {
			mode, err := valueIn(v.view, modeKey(name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			file.mode = readMode(mode)
		}
		v.files = append(v.files, file)
		return nil
	})
}

func (v *keyView) readValue() error {
	value, err := valueIn(v.view, v.key)
	if errors.Is(err, fs.ErrNotExist) || reservedPrefix(v.key) != "" {
		return nil
	}
	v.value = appendPart(nil, value)
	return err
}

// eachDatabase calls do for all that a key has among the databases, also for what is only staged. The names have no slot.
func eachDatabase(slot slotstore.Reader, key []byte, do func(Name, database) error) error {
	prefix := keyPrefix(key)
	for entry, err := range slot.Range(prefix, after(prefix)) {
		if err != nil {
			return err
		}
		d, err := readDatabase(entry.Value)
		if err == nil {
			err = do(Name{Key: key, File: string(entry.Key[len(prefix):])}, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WriteTo writes the image.
func (v *keyView) WriteTo(w io.Writer) (int64, error) {
	out := imageWriter{to: w, buffers: scratches.Get().(*scratch)}
	defer scratches.Put(out.buffers)
	out.buffers.patches = out.buffers.patches[:0]
	out.write([]byte(imageMark))
	out.writeField(v.manifest.append(nil))
	for i := 0; i < len(v.files) && out.err == nil; i++ {
		if err := v.writePages(&out, i); err != nil {
			return out.written, err
		}
	}
	out.endBlock()
	out.writeField(nil)
	out.write(binary.BigEndian.AppendUint32(nil, out.sum))
	return out.written, out.err
}

func (v *keyView) writePages(out *imageWriter, index int) error {
	file, err := databaseIn(v.view, Name{Key: v.key, File: v.files[index].name})
	if err != nil {
		return err
	}
	defer file.Close()
	page := out.buffers.page[:file.PageSize()]
	for i := uint32(0); i < file.PageCount() && out.err == nil; i++ {
		if err := file.ReadPage(i+1, page); err != nil {
			return err
		}
		out.addPage(uint32(index), i+1, page)
	}
	return nil
}

// Close releases the view.
func (v *keyView) Close() error { return v.view.Close() }

// imageWriter writes an image. After an error it writes nothing.
type imageWriter struct {
	to      io.Writer
	buffers *scratch // patches has the block that is not written yet
	written int64
	sum     uint32
	err     error
}

func (w *imageWriter) addPage(index, number uint32, page []byte) {
	order := binary.BigEndian
	block := order.AppendUint32(order.AppendUint32(order.AppendUint32(w.buffers.patches, index), number), uint32(len(page)))
	if w.buffers.patches = append(block, page...); len(w.buffers.patches) >= blockSize {
		w.endBlock()
	}
}

func (w *imageWriter) endBlock() {
	if len(w.buffers.patches) > 0 {
		w.writeField(w.buffers.pack(w.buffers.patches))
		w.buffers.patches = w.buffers.patches[:0]
	}
}

func (w *imageWriter) writeField(data []byte) {
	w.write(binary.BigEndian.AppendUint32(nil, uint32(len(data))))
	w.write(data)
}

func (w *imageWriter) write(data []byte) {
	if w.err != nil || len(data) == 0 {
		return
	}
	n, err := w.to.Write(data)
	w.written, w.sum, w.err = w.written+int64(n), crc32.Update(w.sum, imageTable, data), err
}
