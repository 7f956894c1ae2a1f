package blob

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// openMax is how many files stay open for further reads.
const openMax = 32

// Read appends the content to which a pointer leads.
func (d *Dir) Read(dst []byte, p Pointer) ([]byte, error) {
	file, err := d.open.use(d, p.File)
	if err != nil {
		return nil, scrub.Classify(d.Path(p.File), err)
	}
	defer d.open.release(file)
	at, room := len(dst), int(p.Size)
	if p.Length != p.Size {
		room += int(p.Length)
	}
	dst = slices.Grow(dst, room)[:at+room]
	stored := dst[len(dst)-int(p.Length):]
	if err = p.read(file, stored); err == nil && p.Length != p.Size {
		_, err = s2.Decode(dst[at:at+int(p.Size):at+int(p.Size)], stored)
	}
	if err != nil {
		return nil, scrub.Classify(d.Path(p.File), err)
	}
	return dst[:at+int(p.Size)], nil
}

// read fills stored with the pointer's bytes.
func (p Pointer) read(file io.ReaderAt, stored []byte) error {
	if n, err := file.ReadAt(stored, int64(p.Offset)); n < len(stored) {
		return cmp.Or(err, io.EOF)
	}
	if crc32.Checksum(stored, sumTable) != p.sum {
		return fmt.Errorf("%w at byte %d", errChecksum, p.Offset)
	}
	return nil
}

// errChecksum is sticky.ErrDamaged with a text of its own.
var errChecksum error = checksumError{}

type checksumError struct{}

func (checksumError) Error() string { return "the checksum is wrong" }
func (checksumError) Unwrap() error { return sticky.ErrDamaged }

// Verify reads the bytes of pointers to one file, past every cache. Before each read it calls pace, and ends with its error.
func (d *Dir) Verify(pointers []Pointer, pace func(bytes int) error) error {
	return d.each(pointers, pace, func(Pointer, []byte) error { return nil })
}

func (d *Dir) each(pointers []Pointer, pace func(bytes int) error, use func(Pointer, []byte) error) error {
	if len(pointers) == 0 {
		return nil
	}
	path := d.Path(pointers[0].File)
	file, err := scrub.OpenUncached(d.fs, path)
	if err != nil {
		return scrub.Classify(path, err)
	}
	var stored []byte
	for i := 0; i < len(pointers) && err == nil; i++ {
		p := pointers[i]
		stored = slices.Grow(stored[:0], int(p.Length))[:p.Length]
		if err = pace(len(stored)); err != nil {
			break
		} else if err = p.read(file, stored); err != nil {
			err = scrub.Classify(path, err)
		} else {
			err = use(p, stored)
		}
	}
	return errors.Join(err, file.Close())
}

// openFiles has the files that were read last.
type openFiles struct {
	mu    sync.Mutex
	files []*openFile // the latest last
}

type openFile struct {
	scrub.File
	name  Name
	users int // the list is one
}

// use returns an open file, which the caller releases.
func (o *openFiles) use(d *Dir, name Name) (*openFile, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range slices.Backward(o.files) {
		if f.name == name {
			f.users++
			return f, nil
		}
	}
	file, err := d.fs.Open(d.Path(name))
	if err != nil {
		return nil, err
	}
	if len(o.files) == openMax {
		o.files[0].leave()
		o.files = slices.Delete(o.files, 0, 1)
	}
	o.files = append(o.files, &openFile{file, name, 2})
	return o.files[len(o.files)-1], nil
}

func (o *openFiles) release(f *openFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f.leave()
}

func (f *openFile) leave() {
	if f.users--; f.users == 0 {
		_ = f.Close() // it was only read
	}
}

// forgetAll has the next reads open their files again, so that the disk frees those that were removed.
func (o *openFiles) forgetAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range o.files {
		f.leave()
	}
	o.files = nil
}
