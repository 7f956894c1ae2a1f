package keystate

import (
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// freeCountsMax is of how many files a store remembers the free pages, in about 50 bytes each. Beyond that it forgets all.
const freeCountsMax = 1 << 19

// freeCounts remembers what the first pages of files say about free pages, so that each version of a file is read once. Nothing of it is
// stored. The zero value is empty.
type freeCounts struct {
	mu    sync.Mutex
	slots map[api.Slot]slotCounts
	files int // how many were added to slots
}

// slotCounts has the files of a slot by the id of their content. It is valid until the slot's state is replaced, because ids and versions
// then begin again.
type slotCounts map[uint64]freeCount

type freeCount struct {
	version uint64
	bytes   int64
}

// of returns the counts of a slot. The caller opens its view afterwards, so that it adds nothing of a replaced state to later counts.
func (c *freeCounts) of(slot api.Slot) slotCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots == nil || c.files > freeCountsMax {
		c.slots, c.files = make(map[api.Slot]slotCounts), 0
	}
	if c.slots[slot] == nil {
		c.slots[slot] = make(slotCounts)
	}
	return c.slots[slot]
}

// forget is called after the state of a slot was replaced.
func (c *freeCounts) forget(slot api.Slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files -= len(c.slots[slot])
	delete(c.slots, slot)
}

func (c *freeCounts) get(counts slotCounts, d database) (bytes int64, isKnown bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := counts[d.content.id]
	return count.bytes, count.version == d.version
}

func (c *freeCounts) set(counts slotCounts, d database, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, isKnown := counts[d.content.id]; !isKnown {
		c.files++
	}
	counts[d.content.id] = freeCount{d.version, bytes}
}

// usageOf returns the bytes of a file. The free ones are free pages of SQLite.
func (k *keyScan) usageOf(d database) (usage, error) {
	now := (&Database{database: d}).now()
	size := int64(now.pageSize) * int64(now.pageCount)
	if now.pageCount < 2 {
		return usage{used: size}, nil
	}
	if free, isKnown := k.free.get(k.counts, d); isKnown && !d.staged.moving {
		return usage{size - free, free}, nil
	}
	buffers := scratches.Get().(*scratch)
	defer scratches.Put(buffers)
	file, page := newDatabase(k.view, d), buffers.page[:now.pageSize]
	defer file.Close() // each read returns its error
	if err := file.ReadPage(1, page); err != nil {
		return usage{}, err
	}
	free := dbformat.FreeBytesOf(page, size)
	if !d.staged.moving { // otherwise the pages are those of the next version
		k.free.set(k.counts, d, free)
	}
	return usage{size - free, free}, nil
}
