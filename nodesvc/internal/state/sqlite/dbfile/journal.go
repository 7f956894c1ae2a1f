package dbfile

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

const (
	journalMagic      = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
	journalHeaderSize = 28
)

// journal is a rollback journal that holds a transaction: one that is being written, or that a crash has interrupted. With its pages in
// their places, the database is as it was after the last commit.
type journal struct {
	pageSize  int
	pageCount uint32           // of the database before the transaction
	pages     map[uint32]int64 // where the former content of each page is
	nonce     uint32           // is another one for each transaction
	super     string           // the path of the super-journal, once a transaction over several databases has begun to commit
}

// Alias says that the service finds the directory Dir at Path, as in a sandbox.
type Alias struct{ Dir, Path string }

// equals reports whether two readings have found the same of one transaction, or none.
func (j *journal) equals(other *journal) bool {
	if j == nil || other == nil {
		return j == other
	}
	return j.nonce == other.nonce && len(j.pages) == len(other.pages) && j.super == other.super
}

// isCommitted reports whether the journal is one of several whose transaction SQLite has committed, by deleting their super-journal.
// That is named after the main database. If the service has other paths than this process, both are looked for below alias, or else in dir.
func (j *journal) isCommitted(dir string, alias Alias) bool {
	places := []string{j.super, filepath.Join(dir, filepath.Base(j.super))}
	if below, isBelow := strings.CutPrefix(j.super, alias.Path+"/"); isBelow && alias.Path != "" {
		places = []string{filepath.Join(alias.Dir, below)}
	}
	if alias.Path != "" { // in an image, each volume has its own path below the directory
		places = append(places, filepath.Join(alias.Dir, filepath.Clean("/"+j.super)))
	}
	for _, super := range places {
		if _, err := os.Lstat(super[:max(0, strings.LastIndex(super, "-mj"))]); err == nil && j.super != "" {
			_, err = os.Lstat(super)
			return os.IsNotExist(err)
		}
	}
	return false
}

// readSuper returns the path of the super-journal at the end of a journal, or "".
func readSuper(file io.ReadSeeker) string {
	const pathMax = 4096
	size, _ := file.Seek(0, io.SeekEnd)
	_, _ = file.Seek(max(0, size-pathMax), io.SeekStart)
	end, _ := io.ReadAll(io.LimitReader(file, pathMax)) // after an error, the journal counts as one of a single database
	if at := len(end) - 16; at > 0 && string(end[at+8:]) == journalMagic && binary.BigEndian.Uint32(end[at:]) <= uint32(at) {
		return string(end[at-int(binary.BigEndian.Uint32(end[at:])) : at])
	}
	return ""
}

// readJournal reads a journal as SQLite does when it rolls back. It returns nil if there is no transaction in it.
func readJournal(file io.ReaderAt) (*journal, error) {
	var header [journalHeaderSize]byte
	if n, err := file.ReadAt(header[:], 0); n < len(header) || string(header[:8]) != journalMagic {
		return nil, ignoreEOF(err)
	}
	sector := int64(binary.BigEndian.Uint32(header[20:]))
	j := &journal{pageSize: int(binary.BigEndian.Uint32(header[24:])), pageCount: binary.BigEndian.Uint32(header[16:]), pages: map[uint32]int64{}}
	if !dbformat.ValidPageSize(j.pageSize) || sector < 32 || sector > 65536 || sector&(sector-1) != 0 {
		return nil, nil
	}
	j.nonce = binary.BigEndian.Uint32(header[12:])
	// Each time that SQLite spills its cache, it begins another segment with a header of its own.
	for at := int64(0); ; {
		end, err := j.readSegment(file, at+sector, binary.BigEndian.Uint32(header[8:]), binary.BigEndian.Uint32(header[12:]))
		if err != nil || end == 0 {
			return j, err
		}
		at = (end + sector - 1) / sector * sector
		if n, err := file.ReadAt(header[:], at); n < len(header) || string(header[:8]) != journalMagic {
			return j, ignoreEOF(err)
		}
	}
}

// readSegment reads records, and returns where they end; 0: the journal ends there.
func (j *journal) readSegment(file io.ReaderAt, at int64, count, nonce uint32) (end int64, err error) {
	record := make([]byte, 4+j.pageSize+4)
	for ; count > 0; count-- {
		if n, err := file.ReadAt(record, at); n < len(record) {
			return 0, ignoreEOF(err)
		}
		number, page, sum := binary.BigEndian.Uint32(record), record[4:4+j.pageSize], nonce
		for i := j.pageSize - 200; i > 0; i -= 200 {
			sum += uint32(page[i])
		}
		if number == 0 || number == lockPage(j.pageSize) || sum != binary.BigEndian.Uint32(record[4+j.pageSize:]) {
			return 0, nil
		}
		if _, isKnown := j.pages[number]; !isKnown && number <= j.pageCount {
			j.pages[number] = at + 4
		}
		at += int64(len(record))
	}
	return at, nil
}

// lockPage returns the page that has the bytes of the locks. SQLite never uses it.
func lockPage(pageSize int) uint32 { return uint32(0x40000000/pageSize) + 1 }
