package audit

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
)

// Opener opens a database's file with a suffix, such as "-wal", for reading.
type Opener func(suffix string) (*os.File, error)

// Database is a database as a connection would find it now. It implements dbformat.Content. It is read by https://sqlite.org/fileformat2.html
// and https://sqlite.org/walformat.html, on purpose without package dbfile: a fault there must not hide itself.
type Database struct {
	file      *os.File
	pageSize  int
	pageCount uint32

	isIndexUsed bool // a connection had the index of the log open

	beside *os.File         // a log or journal; nil: there is none
	header [32]byte         // of that, when it was opened
	places map[uint32]int64 // of the pages that are in it
	isLog  bool
	frames int // that were read to find the places
}

var order = binary.BigEndian

// OpenDatabase opens a database. capture is nil if no connection can have it open. The caller closes it.
func OpenDatabase(open Opener, capture Capture) (_ *Database, err error) {
	d := &Database{places: make(map[uint32]int64), isIndexUsed: capture != nil && capture.IsIndexUsed()}
	if d.file, err = open(""); err != nil {
		return nil, err
	}
	if err = d.readLog(open, capture); err == nil && !d.isLog {
		err = errors.Join(d.readSize(), d.readJournal(open))
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// readSize leaves a file without a header with no pages.
func (d *Database) readSize() error {
	info, err := d.file.Stat()
	var size [2]byte
	if n, _ := d.file.ReadAt(size[:], 16); n == len(size) && err == nil {
		if d.pageSize = int(size[0])<<8 | int(size[1])<<16; d.pageSize >= 512 {
			d.pageCount = uint32((info.Size() + int64(d.pageSize) - 1) / int64(d.pageSize))
		}
	}
	return err
}

// openBeside reports whether the file with a suffix exists and has a header.
func (d *Database) openBeside(open Opener, suffix string) (hasHeader bool, err error) {
	d.closeBeside()
	if d.beside, err = open(suffix); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	n, _ := d.beside.ReadAt(d.header[:], 0)
	return n == len(d.header), nil
}

// readLog finds the committed frames: by the index while connections use it, and otherwise by their checksums. An index without
// connections may be from before a loss of power, so it counts only for frames that SQLite has committed without checksums.
func (d *Database) readLog(open Opener, capture Capture) error {
	pages, count, salt, isValid := readIndex(open)
	hasHeader, err := d.openBeside(open, "-wal")
	isOfIndex := hasHeader && isValid && bytes.Equal(salt, d.header[16:24])
	switch {
	case err != nil:
		return err
	case d.isIndexUsed && (!isValid || len(pages) > 0 && !isOfIndex):
		return ErrLater
	case !isOfIndex:
		pages = nil
	}
	pageSize := int(order.Uint32(d.header[8:]))
	if !hasHeader || pageSize < 512 || pageSize > 65536 {
		return nil
	}
	if !d.isIndexUsed {
		if summed, summedCount := d.readFrames(pageSize); len(summed) >= len(pages) || !d.lacksSums(pages, pageSize) {
			pages, count, d.frames = summed, summedCount, len(summed)
		}
		if unsummed, unsummedCount := d.readUnsummed(capture, pageSize); len(unsummed) > len(pages) {
			pages, count, d.frames = unsummed, unsummedCount, len(unsummed)
		}
	}
	for i, page := range pages {
		d.places[page] = 32 + int64(i)*int64(24+pageSize) + 24
	}
	d.pageSize, d.pageCount, d.isLog = pageSize, count, len(pages) > 0
	return nil
}

// readUnsummed returns the page of each frame that the capture takes for committed without checksums, and the size of the database.
// With locking_mode=EXCLUSIVE no file says where these commits end, so the audit cannot find that out by itself.
func (d *Database) readUnsummed(capture Capture, pageSize int) (pages []uint32, count uint32) {
	if capture == nil {
		return nil, 0
	}
	salt, frames := capture.Unsummed()
	if salt != [8]byte(d.header[16:]) {
		return nil, 0
	}
	var header [24]byte
	for i := range int64(frames) {
		if _, err := d.beside.ReadAt(header[:], 32+i*int64(24+pageSize)); err != nil {
			return nil, 0
		}
		pages = append(pages, order.Uint32(header[:]))
	}
	return pages, order.Uint32(header[4:])
}

// lacksSums reports whether the log has frames with all these pages, and one of them has no salt and checksum.
func (d *Database) lacksSums(pages []uint32, pageSize int) (lacks bool) {
	var header [24]byte
	for i, page := range pages {
		if _, err := d.beside.ReadAt(header[:], 32+int64(i)*int64(24+pageSize)); err != nil || order.Uint32(header[:]) != page {
			return false
		}
		lacks = lacks || [16]byte(header[8:]) == [16]byte{}
	}
	return lacks
}

// readIndex returns the page of each frame that the index names as committed, the size of the database, and the salt of the log.
func readIndex(open Opener) (pages []uint32, count uint32, salt []byte, isValid bool) {
	const headerSize, blockSize, blockNumbers = 48, 32768, 16384
	index, err := open("-shm")
	if err != nil {
		return nil, 0, nil, false
	}
	defer index.Close()
	header := make([]byte, 2*headerSize)
	if _, err := index.ReadAt(header, 0); err != nil || !bytes.Equal(header[:headerSize], header[headerSize:]) || header[12] == 0 {
		return nil, 0, nil, false
	}
	frames := int(binary.NativeEndian.Uint32(header[16:]))
	for at := int64(136); len(pages) < frames; at += blockSize - at%blockSize {
		numbers := make([]byte, min(blockNumbers-int(at%blockSize), 4*(frames-len(pages))))
		if _, err := index.ReadAt(numbers, at); err != nil {
			return nil, 0, nil, false
		}
		for ; len(numbers) > 0; numbers = numbers[4:] {
			pages = append(pages, binary.NativeEndian.Uint32(numbers))
		}
	}
	return pages, binary.NativeEndian.Uint32(header[20:]), header[32:40], true
}

// readFrames returns the page of each frame up to the last commit with a right checksum, and the size of the database.
func (d *Database) readFrames(pageSize int) (pages []uint32, count uint32) {
	words := [...]binary.ByteOrder{binary.LittleEndian, binary.BigEndian}[d.header[3]&1]
	a, b, committed := order.Uint32(d.header[24:]), order.Uint32(d.header[28:]), 0
	frame, log := make([]byte, 24+pageSize), io.NewSectionReader(d.beside, 32, 1<<62)
	for _, err := io.ReadFull(log, frame); err == nil; _, err = io.ReadFull(log, frame) {
		for _, part := range [...][]byte{frame[:8], frame[24:]} {
			for ; len(part) > 0; part = part[8:] {
				a += words.Uint32(part) + b
				b += words.Uint32(part[4:]) + a
			}
		}
		if !bytes.Equal(frame[8:16], d.header[16:24]) || a != order.Uint32(frame[16:]) || b != order.Uint32(frame[20:]) {
			break
		}
		if pages = append(pages, order.Uint32(frame)); order.Uint32(frame[4:]) > 0 {
			committed, count = len(pages), order.Uint32(frame[4:])
		}
	}
	return pages[:committed], count
}

// readJournal finds the pages that a rollback would put back. If several databases commit together, the error is ErrLater.
func (d *Database) readJournal(open Opener) error {
	const magic = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
	hasHeader, err := d.openBeside(open, "-journal")
	sector, pageSize := int64(order.Uint32(d.header[20:])), int(order.Uint32(d.header[24:]))
	if !hasHeader || string(d.header[:8]) != magic || sector < 32 || pageSize < 512 || pageSize > 65536 {
		d.closeBeside()
		return err
	}
	d.pageSize, d.pageCount = pageSize, order.Uint32(d.header[16:])
	size, _ := d.beside.Seek(0, io.SeekEnd)
	segment, record := make([]byte, 16), make([]byte, 4+pageSize+4)
	has := func(buffer []byte, at int64) bool { n, _ := d.beside.ReadAt(buffer, at); return n == len(buffer) }
	if has(segment[:8], size-8) && string(segment[:8]) == magic {
		return ErrLater
	}
	for at := int64(0); has(segment, at) && string(segment[:8]) == magic; at += (sector - at%sector) % sector {
		at += sector
		for left := order.Uint32(segment[8:]); left > 0; left, at = left-1, at+int64(len(record)) {
			sum, isWhole := order.Uint32(segment[12:]), has(record, at)
			for i := pageSize - 200; i > 0; i -= 200 {
				sum += uint32(record[4+i])
			}
			if !isWhole || sum != order.Uint32(record[4+pageSize:]) {
				return nil
			}
			d.places[order.Uint32(record)] = at + 4
		}
	}
	return nil
}

// PageSize implements dbformat.Content.
func (d *Database) PageSize() int { return d.pageSize }

// PageCount implements dbformat.Content.
func (d *Database) PageCount() uint32 { return d.pageCount }

// ReadPage implements dbformat.Content.
func (d *Database) ReadPage(number uint32, dst []byte) error {
	from, at := d.file, int64(number-1)*int64(d.pageSize)
	if place, isBeside := d.places[number]; isBeside {
		from, at = d.beside, place
	}
	n, err := from.ReadAt(dst, at)
	if clear(dst[n:]); err == io.EOF {
		return nil
	}
	return err
}

// check returns ErrLater if the log or journal from which pages were read is another one by now.
func (d *Database) check() error {
	var header [len(d.header)]byte
	if len(d.places) > 0 {
		if _, err := d.beside.ReadAt(header[:], 0); err != nil || header != d.header {
			return ErrLater
		}
	}
	return nil
}

// Close closes the files.
func (d *Database) Close() {
	_ = d.file.Close() // nothing was written
	d.closeBeside()
}

func (d *Database) closeBeside() {
	if d.beside != nil {
		_ = d.beside.Close()
	}
	d.beside, d.header = nil, [len(d.header)]byte{}
}
