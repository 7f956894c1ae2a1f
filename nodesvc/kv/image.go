package kv

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The image of a key, from which it is copied. Numbers are big-endian.
//
//	imageMagic | for each entry: length u16 | name | length u8 | content type | length u32 | value
//
// If the cluster finds keys in /kv/{key}, the entry that is named after its key comes first, and has no name. So the copy's entry is
// named after the copy.
const imageMagic = "stead-kv-key\x01"

var errImage = errors.New("malformed image of a key")

// keyView is a key at one moment.
type keyView struct {
	slotstore.View
	at      entryPlace
	ownName []byte // of the entry that has none in the image; nil: all keep their names
}

// ViewKey implements nodesvc.Keyed.
func (s *store) ViewKey(slot api.Slot, key []byte) (nodesvc.View, error) {
	cluster, err := s.view()
	if err != nil {
		return nil, err
	}
	state, err := s.OpenView(slot)
	if err != nil {
		return nil, err
	}
	view := &keyView{View: state, at: entryPlace{Slot: slot, Hash: cluster.Hash(key), Key: bytes.Clone(key)}}
	rules, _ := cluster.Settings.KeyRules() // the control plane has checked them
	if slices.ContainsFunc(rules, func(rule api.KeyRule) bool { return rule.Prefix == entryPrefix }) {
		view.ownName = view.at.Key
	}
	err = fs.ErrNotExist
	for _, err = range view.Range(rangeIn(partEntries, view.at)) {
		break
	}
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return view, nil
}

// WriteTo writes the image.
func (v *keyView) WriteTo(w io.Writer) (int64, error) {
	out := &imageWriter{to: w}
	out.write([]byte(imageMagic))
	if v.ownName != nil {
		err := v.Read(keyIn(partEntries, v.at, v.ownName), func(stored []byte) error { return out.add(nil, stored) })
		if err != nil && !errors.Is(err, slotstore.ErrAbsent) {
			return out.size, err
		}
	}
	from, to := rangeIn(partEntries, v.at)
	for stored, err := range v.Range(from, to) {
		if err == nil && !bytes.Equal(stored.Key[len(from):], v.ownName) {
			err = out.add(stored.Key[len(from):], stored.Value)
		}
		if err != nil {
			return out.size, err
		}
	}
	return out.size, out.err
}

// imageWriter writes until its first error.
type imageWriter struct {
	to   io.Writer
	size int64
	err  error
}

func (w *imageWriter) add(name, stored []byte) error {
	entry, err := readEntry(stored)
	if err != nil {
		return err
	}
	head := append(binary.BigEndian.AppendUint16(nil, uint16(len(name))), name...)
	head = append(append(head, byte(len(entry.ContentType))), entry.ContentType...)
	w.write(binary.BigEndian.AppendUint32(head, uint32(len(entry.Value))))
	w.write(entry.Value)
	return w.err
}

func (w *imageWriter) write(data []byte) {
	if w.err == nil {
		var count int
		count, w.err = w.to.Write(data)
		w.size += int64(count)
	}
}

// imageReader reads an image until its first error.
type imageReader struct {
	from *bufio.Reader
	err  error
}

func newImageReader(image io.Reader) *imageReader {
	r := &imageReader{from: bufio.NewReader(image)}
	if magic := r.read(len(imageMagic), len(imageMagic)); r.err == nil && string(magic) != imageMagic {
		r.err = errImage
	}
	return r
}

// next returns the next entry, without a version, or io.EOF.
func (r *imageReader) next() (name []byte, entry storedEntry, err error) {
	if r.err == nil {
		_, r.err = r.from.Peek(1)
	}
	name = r.field(2, nameLengthMax)
	entry.ContentType = string(r.field(1, contentTypeLengthMax))
	entry.Value = r.field(4, valueSizeMax)
	return name, entry, r.err
}

// field reads a length of lengthSize bytes, and as many bytes as it says.
func (r *imageReader) field(lengthSize, sizeMax int) []byte {
	size := 0
	for _, digit := range r.read(lengthSize, lengthSize) {
		size = size<<8 | int(digit)
	}
	return r.read(size, sizeMax)
}

func (r *imageReader) read(size, sizeMax int) []byte {
	if r.err == nil && (size < 0 || size > sizeMax) {
		r.err = errImage
	}
	if r.err != nil {
		return nil
	}
	data := make([]byte, size)
	if _, r.err = io.ReadFull(r.from, data); r.err == io.EOF {
		r.err = io.ErrUnexpectedEOF
	}
	return data
}
