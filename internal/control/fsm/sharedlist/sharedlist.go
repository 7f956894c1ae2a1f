// Package sharedlist lets successive states share the memory of their lists.
package sharedlist

import "slices"

// List is a list that successive states share. Only the newest state appends in place; an append to an older one
// copies the list, so no state sees the items of another.
type List[T any] struct {
	Items  []T  // must not be changed
	end    int  // number of items ever appended, including those that were trimmed
	newest *int // end of the newest list on the same array
}

func (l List[T]) Append(item T) List[T] {
	if l.newest == nil || *l.newest != l.end {
		l.Items = slices.Clone(l.Items)
		l.newest = new(int)
	}
	l.Items = append(l.Items, item)
	l.end++
	*l.newest = l.end
	return l
}

// Fork returns the list for a state that may be discarded: the next append copies it.
func (l List[T]) Fork() List[T] {
	l.newest = nil
	return l
}

// TrimFront drops the first n items.
func (l List[T]) TrimFront(n int) List[T] {
	l.Items = l.Items[n:]
	return l
}

// IsShared reports whether a command has left a list as it was: one that changes it makes a copy.
func IsShared[T any](was, is []T) bool {
	return len(was) == len(is) && (len(was) == 0 || &was[0] == &is[0])
}
