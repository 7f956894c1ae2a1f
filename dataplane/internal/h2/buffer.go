package h2

import "sync"

// page is a part of a buffer.
type page struct {
	next       *page
	start, end int // of the unread bytes
	data       [4<<10 - 32]byte
}

var pages = sync.Pool{New: func() any { return new(page) }}

// buffer is a queue of bytes. It uses at most two pages more than its bytes need, however small the writes are, and none
// while it is empty.
type buffer struct {
	first, last *page
	size        int
}

func (b *buffer) write(data []byte) {
	b.size += len(data)
	for len(data) > 0 {
		if b.last == nil || b.last.end == len(b.last.data) {
			b.addPage()
		}
		n := copy(b.last.data[b.last.end:], data)
		b.last.end += n
		data = data[n:]
	}
}

func (b *buffer) read(p []byte) (n int) {
	for n < len(p) && b.first != nil {
		copied := copy(p[n:], b.first.data[b.first.start:b.first.end])
		n += copied
		b.first.start += copied
		if b.first.start == b.first.end {
			b.removePage()
		}
	}
	b.size -= n
	return n
}

// drop empties the buffer.
func (b *buffer) drop() {
	for b.first != nil {
		b.removePage()
	}
	b.size = 0
}

func (b *buffer) addPage() {
	added := pages.Get().(*page)
	if b.last == nil {
		b.first = added
	} else {
		b.last.next = added
	}
	b.last = added
}

func (b *buffer) removePage() {
	removed := b.first
	b.first = removed.next
	if b.first == nil {
		b.last = nil
	}
	removed.next, removed.start, removed.end = nil, 0, 0
	pages.Put(removed)
}
