package dirstore

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// A deleted file loses its entry in the index at once. Its pages stay, and the file keystate.DeletedList gets its entry:
//
//	page 1   bytes i64 | time of the oldest deletion i64 | files u64
//	others   for each file: its entry | number u64 | owner u64 | time i64 | bytes i64; then zeros
//
// Times are nanoseconds since 1970. Earlier versions leave the list and these pages alone, and delete them with their key.
const deletedNumbersSize = 4 * 8

// DeletedFile is a file, directory or link that has left a key's directory, and can return.
type DeletedFile struct {
	Entry
	At time.Time

	number uint64 // is random
	owner  uint64 // see ownerOf
	bytes  int64  // that it adds to its key

	displacedTo string // its path in the index; empty: it is in the list of deleted files
}

// Name returns what tells the file from others that had its path.
func (f DeletedFile) Name() string { return fmt.Sprintf("%s%016x", nodecall.DeletedPrefix, f.number) }

// Kept describes the file for an operator, without a node and a version. The path of a directory ends with a slash.
func (f DeletedFile) Kept() api.KeptFile {
	name := f.Path
	if f.Kind == KindDirectory {
		name += "/"
	}
	return api.KeptFile{Name: f.Name(), File: api.EncodeKey([]byte(name)), Time: f.At.UTC(), Bytes: f.Size}
}

// ownerOf returns the number by which a key knows its deleted files. A copy of a key has those of its source, and must not return them.
func ownerOf(key []byte) uint64 {
	sum := sha256.Sum256(key)
	return binary.BigEndian.Uint64(sum[:])
}

func (f DeletedFile) append(dst []byte) []byte {
	dst = f.Entry.append(dst)
	for _, number := range [...]uint64{f.number, f.owner, uint64(f.At.UnixNano()), uint64(f.bytes)} {
		dst = binary.BigEndian.AppendUint64(dst, number)
	}
	return dst
}

// readDeletedPage returns the files of a page, and how many of its bytes they take.
func readDeletedPage(page []byte) (files []DeletedFile, used int, err error) {
	for {
		raw, rest := CutField(page[used:])
		if len(raw) == 0 {
			return files, used, nil
		}
		e, err := readEntry(raw)
		if err != nil || len(rest) < deletedNumbersSize {
			return nil, 0, ErrIndex
		}
		number := func(i int) uint64 { return binary.BigEndian.Uint64(rest[8*i:]) }
		at := time.Unix(0, int64(number(2)))
		files = append(files, DeletedFile{Entry: e, number: number(0), owner: number(1), At: at, bytes: int64(number(3))})
		used = len(page) - len(rest) + deletedNumbersSize
	}
}

// DeletedSum is what the first page of the list says. The zero value stands for no files.
type DeletedSum struct {
	bytes  int64
	oldest time.Time
	count  int
}

func (s *DeletedSum) include(f DeletedFile) {
	if s.count == 0 || f.At.Before(s.oldest) {
		s.oldest = f.At
	}
	s.bytes += f.bytes
	s.count++
}

// SumDeleted reads only the first page of a key's list.
func SumDeleted(store *keystate.Store, slot api.Slot, key []byte) (DeletedSum, error) {
	files, err := store.Directory(slot, key)
	if err != nil {
		return DeletedSum{}, err
	}
	defer files.Close()
	list, err := files.File(keystate.DeletedList)
	if err != nil {
		return DeletedSum{}, err
	}
	defer list.Close()
	page := make([]byte, PageSize)
	err = list.ReadPage(1, page)
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(page[8*i:])) }
	return DeletedSum{bytes: number(0), oldest: time.Unix(0, number(1)), count: int(number(2))}, err
}

// deletedList is a key's list of deleted files. As keystate.Changes, it has what was added and removed since it was read or forked.
type deletedList struct {
	sum     DeletedSum
	pages   [][]byte // from page 2 on, without their zeros; forks share them, so they are replaced and never changed
	changed map[int]bool
	roomAt  int // earlier pages were found full
}

func readDeletedList(files *keystate.Directory) (*deletedList, error) {
	l := &deletedList{changed: make(map[int]bool)}
	content, err := files.File(keystate.DeletedList)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	} else if err != nil {
		return nil, err
	}
	defer content.Close()
	page := make([]byte, PageSize)
	for number := uint32(2); number <= content.PageCount(); number++ {
		if err := content.ReadPage(number, page); err != nil {
			return nil, err
		}
		found, used, err := readDeletedPage(page)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			l.sum.include(f)
		}
		l.pages = append(l.pages, slices.Clone(page[:used]))
	}
	return l, nil
}

func (l *deletedList) fork() *deletedList {
	return &deletedList{sum: l.sum, pages: slices.Clone(l.pages), changed: make(map[int]bool)}
}

// all returns the files, the oldest first.
func (l *deletedList) all() []DeletedFile {
	files := make([]DeletedFile, 0, l.sum.count)
	for _, page := range l.pages {
		found, _, _ := readDeletedPage(page) // it was read or made without an error
		files = append(files, found...)
	}
	slices.SortFunc(files, oldestFirst)
	return files
}

func (l *deletedList) add(f DeletedFile) {
	raw := f.append(nil)
	for l.roomAt < len(l.pages) && len(l.pages[l.roomAt])+len(raw) > PageSize {
		l.roomAt++
	}
	if l.roomAt == len(l.pages) {
		l.pages = append(l.pages, nil)
	}
	l.pages[l.roomAt] = slices.Concat(l.pages[l.roomAt], raw)
	l.changed[l.roomAt] = true
	l.sum.include(f)
}

func (l *deletedList) remove(files []DeletedFile) {
	isRemoved := make(map[uint64]bool, len(files))
	for _, f := range files {
		isRemoved[f.number] = true
	}
	l.sum = DeletedSum{}
	l.roomAt = 0
	for i, page := range l.pages {
		found, _, _ := readDeletedPage(page) // it was read or made without an error
		var left []byte
		for _, f := range found {
			if !isRemoved[f.number] {
				left = f.append(left)
				l.sum.include(f)
			}
		}
		if len(left) < len(page) {
			l.pages[i] = left
			l.changed[i] = true
		}
	}
	for last := len(l.pages) - 1; last >= 0 && len(l.pages[last]) == 0; last-- {
		l.pages = l.pages[:last]
		delete(l.changed, last)
	}
}

// PageSize implements keystate.Changes.
func (l *deletedList) PageSize() int { return PageSize }

// PageCount implements keystate.Changes.
func (l *deletedList) PageCount() uint32 { return uint32(1 + len(l.pages)) }

// Numbers implements keystate.Changes.
func (l *deletedList) Numbers() []uint32 { return numbersWithHead(maps.Keys(l.changed)) }

// ReadPage implements keystate.Changes.
func (l *deletedList) ReadPage(number uint32, dst []byte) error {
	clear(dst)
	if number > 1 {
		copy(dst, l.pages[number-2])
		return nil
	}
	for i, number := range [...]int64{l.sum.bytes, l.sum.oldest.UnixNano(), int64(l.sum.count)} {
		binary.BigEndian.PutUint64(dst[8*i:], uint64(number))
	}
	return nil
}
