package dbfile

import (
	"errors"
	"fmt"
)

// Verify compares up to count pages, from page from on, with content, which is the state that was accepted last. It returns the page at
// which to go on: 0 after the last one, and from if others are changing the database. The error wraps ErrDamaged if a page differs that
// nothing has written: a disk has changed it.
func (f *File) Verify(content Content, from, count uint32) (next uint32, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endReading()
	now, err := f.follow()
	if err != nil || f.pending.extent != extentNamed {
		return from, nil // the next call of Changes returns the error, or compares all pages
	}
	s, err := f.snapshot(now)
	defer s.close()
	var found []uint64
	if err == nil {
		found, err = f.verify(s, content, from, count)
	}
	if s.check() != nil || errors.Is(err, ErrChanged) {
		return from, nil
	} else if err != nil {
		return from, fmt.Errorf("%s differs from what was replicated: %w", f.name, err)
	}
	a := &f.accepted
	a.pageSize, a.pageCount = content.PageSize(), content.PageCount()
	a.hashes.resize(a.pageCount)
	for i, hash := range found {
		a.hashes.set(from+uint32(i), hash)
	}
	if sum := a.hashes.sum(); sum != 0 {
		a.Sum = sum
	}
	if next = from + count; next > content.PageCount() {
		return 0, nil
	}
	return next, nil
}

// verify returns the hashes of the pages.
func (f *File) verify(s *snapshot, content Content, from, count uint32) (found []uint64, err error) {
	if s.pageSize != content.PageSize() || s.pageCount < content.PageCount() && f.pending.isEmpty() {
		return nil, fmt.Errorf("%w: it has %d bytes instead of %d", ErrDamaged, SizeOf(s), SizeOf(content))
	}
	page := make([]byte, s.pageSize)
	for number := from; number-from < count && number <= content.PageCount(); number++ {
		if err := content.ReadPage(number, page); err != nil {
			return nil, err
		}
		hash := hashPage(number, page)
		if found = append(found, hash); f.pending.has(number) || number > s.pageCount {
			continue
		}
		if err := s.ReadPage(number, page); err != nil {
			return nil, err
		}
		if hashPage(number, page) != hash {
			return nil, damagedPage(number, "has changed without a write")
		}
		if number == 1 {
			f.accepted.head = head(page)
		}
	}
	return found, nil
}
