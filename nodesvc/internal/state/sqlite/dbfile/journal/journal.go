// Package journal reads SQLite's rollback journals: https://sqlite.org/fileformat2.html#the_rollback_journal. Of an open transaction it finds
// the former pages, and of a committed one the pages that it may have written. It opens no file and takes no lock.
package journal

import (
	"encoding/binary"
	"io"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

const (
	journalMagic      = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
	journalHeaderSize = 28
)

// Journal is a rollback journal that holds a transaction: one that is being written, or that a crash has interrupted. With its pages in
// their places, the database is as it was after the last commit.
type Journal struct {
	PageSize  int
	PageCount uint32           // of the database before the transaction
	Pages     map[uint32]int64 // where the former content of each page is
	nonce     uint32           // is another one for each transaction
	Super     string           // the path of the super-journal, once a transaction over several databases has begun to commit
}

// Equals reports whether two readings have found the same of one transaction, or none.
func (j *Journal) Equals(other *Journal) bool {
	if j == nil || other == nil {
		return j == other
	}
	return j.nonce == other.nonce && len(j.Pages) == len(other.Pages) && j.Super == other.Super
}

// ReadSuper returns the path of the super-journal at the end of a journal, or "".
func ReadSuper(file io.ReadSeeker) string {
	const pathMax = 4096
	size, _ := file.Seek(0, io.SeekEnd)
	_, _ = file.Seek(max(0, size-pathMax), io.SeekStart)
	end, _ := io.ReadAll(io.LimitReader(file, pathMax)) // after an error, the journal counts as one of a single database
	if at := len(end) - 16; at > 0 && string(end[at+8:]) == journalMagic && binary.BigEndian.Uint32(end[at:]) <= uint32(at) {
		return string(end[at-int(binary.BigEndian.Uint32(end[at:])) : at])
	}
	return ""
}

// Read reads a journal as SQLite does when it rolls back. It returns nil if there is no transaction in it.
func Read(file io.ReaderAt) (*Journal, error) {
	var header [journalHeaderSize]byte
	if n, err := file.ReadAt(header[:], 0); n < len(header) || string(header[:8]) != journalMagic {
		return nil, pageio.IgnoreEOF(err)
	}
	sector := int64(binary.BigEndian.Uint32(header[20:]))
	j := &Journal{PageSize: int(binary.BigEndian.Uint32(header[24:])), PageCount: binary.BigEndian.Uint32(header[16:]), Pages: map[uint32]int64{}}
	if !dbformat.ValidPageSize(j.PageSize) || sector < 32 || sector > 65536 || sector&(sector-1) != 0 {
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
			return j, pageio.IgnoreEOF(err)
		}
	}
}

// readSegment reads records, and returns where they end; 0: the journal ends there.
func (j *Journal) readSegment(file io.ReaderAt, at int64, count, nonce uint32) (end int64, err error) {
	record := make([]byte, 4+j.PageSize+4)
	for ; count > 0; count-- {
		if n, err := file.ReadAt(record, at); n < len(record) {
			return 0, pageio.IgnoreEOF(err)
		}
		number, page, sum := binary.BigEndian.Uint32(record), record[4:4+j.PageSize], nonce
		for i := j.PageSize - 200; i > 0; i -= 200 {
			sum += uint32(page[i])
		}
		if number == 0 || number == dbformat.LockPage(j.PageSize) || sum != binary.BigEndian.Uint32(record[4+j.PageSize:]) {
			return 0, nil
		}
		if _, isKnown := j.Pages[number]; !isKnown && number <= j.PageCount {
			j.Pages[number] = at + 4
		}
		at += int64(len(record))
	}
	return at, nil
}
