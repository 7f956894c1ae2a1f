package keystate

import (
	"sync"

	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// pageReader reads the pages of a database that does not change. Pages that are read in their order, forwards or backwards, take a
// fraction of the time of others.
type pageReader struct {
	from    slotstore.Reader
	content content

	mu      sync.Mutex
	last    uint32           // the page that was read last
	step    int64            // from the page before it
	cursor  slotstore.Cursor // nil: pages were not read in their order yet
	aligned bool             // the cursor has followed the last page
}

// read reads a page into dst.
func (p *pageReader) read(number uint32, dst []byte) error {
	p.mu.Lock()
	step := int64(number) - int64(p.last)
	isNext := p.last > 0 && step == p.step && (step == 1 || step == -1)
	p.last, p.step = number, step
	if !isNext {
		p.aligned = false
		p.mu.Unlock()
		return readPage(p.from, p.content, number, dst)
	}
	defer p.mu.Unlock()
	if err := p.follow(number, step); err != nil {
		return err
	}
	if key, _, ok := p.cursor.Peek(); !ok || numberOfPage(key) != number {
		clear(dst)
		return nil
	}
	found, _, err := p.cursor.Entry()
	if err != nil {
		return err
	}
	return joinPage(found.Value, dst)
}

// follow moves the cursor to a page, or if there is none, to the one after it.
func (p *pageReader) follow(number uint32, step int64) (err error) {
	id := p.content.id
	if p.cursor == nil {
		if p.cursor, err = p.from.Cursor(pageKey(id, 1), pageKey(id, p.content.pageCount+1)); err != nil {
			return err
		}
	}
	if !p.aligned {
		p.aligned = true
		if step > 0 {
			return p.cursor.Seek(pageKey(id, number))
		}
		return p.cursor.SeekBefore(pageKey(id, number+1))
	}
	key, _, ok := p.cursor.Peek()
	if !ok {
		return nil
	}
	switch at := numberOfPage(key); {
	case step > 0 && at < number:
		return p.cursor.Next()
	case step < 0 && at > number:
		return p.cursor.Previous()
	default:
		return nil
	}
}

func (p *pageReader) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cursor == nil {
		return nil
	}
	return p.cursor.Close()
}
