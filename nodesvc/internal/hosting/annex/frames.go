package annex

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// The value of an annex has a frame for each batch, and is folded into one after framesMax:
//
//	id uvarint | length uvarint | data
const framesMax = 128

// foldCost is how many bytes a fold writes for each frame at most: a large annex has more frames, because the archive keeps each fold.
const foldCost = 512

// tail is what a write must know of an annex.
type tail struct {
	last         uint64 // id of the last batch
	frames, size int
}

// content is all of an annex.
type content struct {
	tail
	data []byte
}

func appendFrame(dst []byte, id uint64, data []byte) []byte {
	return AppendBytes(binary.AppendUvarint(dst, id), data)
}

func load(store *keystate.Store, slot api.Slot, name []byte) (content, error) {
	value, err := store.Value(slot, name)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return decode(value), err
}

func decode(value []byte) (c content) {
	for in := Fields(value); len(in) > 0; c.frames++ {
		c.last = in.Number()
		c.data = append(c.data, in.Bytes()...)
	}
	c.size = len(c.data)
	return c
}

// AppendBytes appends a field that Fields.Bytes reads.
func AppendBytes[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// Fields is data that is yet to be read. A malformed field ends it.
type Fields []byte

// Number reads a uvarint.
func (f *Fields) Number() uint64 {
	number, size := binary.Uvarint(*f)
	if size <= 0 {
		size = len(*f)
	}
	*f = (*f)[size:]
	return number
}

// Bytes reads a length, and so many bytes.
func (f *Fields) Bytes() (field []byte) {
	length := f.Number()
	length = min(length, uint64(len(*f)))
	field, *f = (*f)[:length], (*f)[length:]
	return field
}
