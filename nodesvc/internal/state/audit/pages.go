package audit

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"math/bits"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// StepSize is how many bytes a step compares. The key's requests wait meanwhile, for about a millisecond.
const StepSize = 512 << 10

// Capture is the part of the dbfile.File that follows a database which an audit uses.
type Capture interface {
	IsIndexUsed() bool
	Unsummed() (salt [8]byte, frames uint32)
	Pending() (isNamed func(page uint32) bool, isAll, isAny bool)
	Learn(content dbformat.Content, number uint32, page []byte)
}

// Difference is the error for a file that the store should be equal to, and is not.
type Difference struct {
	What     string
	IsInLog  bool // SQLite has written what differs, so it has not rotted
	IsOneBit bool // which is far more likely a fault of the disk than a missed write
}

func (d *Difference) Error() string { return "an audit has found that " + d.What }

// Pages is how far a database is compared. Its zero value is before the first page.
type Pages struct {
	done uint32
	// suspects differed while the capture was about to compare all pages. Each has the checksum of the stored page; page 0 is the size.
	suspects map[uint32]uint32
}

// Step compares the next pages with stored, which is the state that the capture has accepted last, and reports whether all are equal.
// The error is a *Difference, or ErrLater if the capture has to go on first.
func (p *Pages) Step(open Opener, stored dbformat.Content, capture Capture) (isDone bool, err error) {
	file, err := OpenDatabase(open, capture)
	if err != nil {
		return false, err
	}
	defer file.Close()
	numbers, done := append(slices.Collect(maps.Keys(p.suspects)), 0), p.done
	for end := min(stored.PageCount(), done+uint32(max(StepSize/stored.PageSize(), file.frames))); done < end; {
		done++
		numbers = append(numbers, done)
	}
	differing, err := p.compare(file, stored, numbers, capture)
	if err == nil {
		err = file.check()
	}
	if err == nil && len(differing) > 0 {
		if err = judge(differing, file, stored, capture); err != nil && capture.IsIndexUsed() != file.isIndexUsed {
			err = ErrLater // a commit may have checksums, and not be in the index
		}
	}
	if err != nil {
		return false, err
	}
	if p.done, p.suspects = done, differing; done >= stored.PageCount() && len(differing) > 0 {
		return false, ErrLater
	}
	return done >= stored.PageCount(), nil
}

// compare returns the pages that differ, except suspects that the capture has replicated since.
func (p *Pages) compare(file *Database, stored dbformat.Content, numbers []uint32, capture Capture) (map[uint32]uint32, error) {
	differing := make(map[uint32]uint32)
	is, shouldBe := make([]byte, stored.PageSize()), make([]byte, stored.PageSize())
	for _, number := range numbers {
		sum, isEqual := stored.PageCount(), dbformat.SizeOf(file) == dbformat.SizeOf(stored)
		if number > stored.PageCount() {
			continue
		} else if number > 0 {
			if err := stored.ReadPage(number, shouldBe); err != nil {
				return nil, err
			}
			capture.Learn(stored, number, shouldBe)
			if isEqual = number <= file.pageCount && file.pageSize == len(is); isEqual {
				if err := file.ReadPage(number, is); err != nil {
					return nil, err
				}
				isEqual = AreEqual(number, is, shouldBe)
			}
			sum = crc32.ChecksumIEEE(shouldBe)
		}
		if before, isSuspect := p.suspects[number]; !isEqual && (!isSuspect || before == sum) {
			differing[number] = sum
		}
	}
	return differing, nil
}

// AreEqual compares two pages. Of the first one it leaves out the counters, the version of SQLite, and the kind of journal if that is valid.
func AreEqual(number uint32, is, shouldBe []byte) bool {
	if number == 1 {
		if is[18] == is[19] && (is[18] == 1 || is[18] == 2) {
			copy(is[18:20], shouldBe[18:])
		}
		for _, part := range [...][2]int{{24, 28}, {40, 44}, {92, 100}} {
			copy(is[part[0]:part[1]], shouldBe[part[0]:])
		}
	}
	return bytes.Equal(is, shouldBe)
}

// DiffersInOneBit reports whether two pages of one size do.
func DiffersInOneBit(is, shouldBe []byte) bool {
	flipped := 0
	for i := range is {
		flipped += bits.OnesCount8(is[i] ^ shouldBe[i])
	}
	return flipped == 1
}

// IsOneBitApart reports whether two databases differ in exactly one bit.
func IsOneBitApart(file, stored dbformat.Content) bool {
	return file.PageCount() == stored.PageCount() && isOneBitApart(file, stored, 1, stored.PageCount())
}

func isOneBitApart(file, stored dbformat.Content, first, last uint32) (isApart bool) {
	is, shouldBe := make([]byte, file.PageSize()), make([]byte, stored.PageSize())
	for number := first; number <= last; number++ {
		if len(is) != len(shouldBe) || file.ReadPage(number, is) != nil || stored.ReadPage(number, shouldBe) != nil {
			return false
		}
		if !AreEqual(number, is, shouldBe) {
			if isApart || !DiffersInOneBit(is, shouldBe) {
				return false
			}
			isApart = true
		}
	}
	return isApart
}

// judge removes the pages that the log has named since the last capture, and returns a *Difference for one that no commit explains.
func judge(differing map[uint32]uint32, file *Database, stored dbformat.Content, capture Capture) error {
	isNamed, isAll, isAny := capture.Pending()
	maps.DeleteFunc(differing, func(number, _ uint32) bool { return isNamed(number) })
	for _, number := range slices.Sorted(maps.Keys(differing)) {
		_, isInLog := file.places[number]
		switch isOfSize := number == 0 || number > file.pageCount; {
		case isAll || isAny && isOfSize:
		case isOfSize:
			return &Difference{What: fmt.Sprintf("it has %d bytes, and the replicas have %d", dbformat.SizeOf(file), dbformat.SizeOf(stored)), IsInLog: file.isLog}
		default:
			isOneBit := len(differing) == 1 && isOneBitApart(file, stored, number, number)
			return &Difference{fmt.Sprintf("its page %d differs from that of the replicas", number), isInLog && file.isLog, isOneBit}
		}
	}
	return nil
}
