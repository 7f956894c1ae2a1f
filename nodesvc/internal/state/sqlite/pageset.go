package sqlite

import "slices"

// pagesMax is how many pages are remembered one by one.
const pagesMax = 1 << 20

// pageSet is a set of pages.
type pageSet struct {
	all     bool
	numbers []uint32
}

// add adds pages; nil adds all.
func (s *pageSet) add(numbers []uint32) {
	if numbers == nil || len(s.numbers)+len(numbers) > pagesMax {
		*s = pageSet{all: true}
	}
	if !s.all {
		s.numbers = append(s.numbers, numbers...)
	}
}

func (s pageSet) isEmpty() bool { return !s.all && len(s.numbers) == 0 }

// sorted returns the pages in ascending order, or nil for all.
func (s pageSet) sorted() []uint32 {
	if s.all {
		return nil
	}
	slices.Sort(s.numbers)
	return append([]uint32{}, slices.Compact(s.numbers)...)
}
