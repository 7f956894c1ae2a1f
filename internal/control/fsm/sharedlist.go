package fsm

import "slices"

// sharedList is a list that successive states share. Only the newest state appends in place; an append to an older one
// copies the list, so no state sees the items of another.
type sharedList[T any] struct {
	items  []T
	end    int  // number of items ever appended, including those that were trimmed
	newest *int // end of the newest list on the same array
}

func (l sharedList[T]) append(item T) sharedList[T] {
	if l.newest == nil || *l.newest != l.end {
		l.items = slices.Clone(l.items)
		l.newest = new(int)
	}
	l.items = append(l.items, item)
	l.end++
	*l.newest = l.end
	return l
}

// fork returns the list for a state that may be discarded: the next append copies it.
func (l sharedList[T]) fork() sharedList[T] {
	l.newest = nil
	return l
}

// trimFront drops the first n items.
func (l sharedList[T]) trimFront(n int) sharedList[T] {
	l.items = l.items[n:]
	return l
}
