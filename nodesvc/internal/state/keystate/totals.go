package keystate

import (
	"sync"

	"github.com/stead-io/stead/api"
)

const (
	// totalFilesMin is how many files a key has at least for its total to be kept. Fewer are summed up each time.
	totalFilesMin = 64
	// totalFilesMax is how many files all totals have at most, in about 80 bytes each. Beyond that, those of other keys are forgotten.
	totalFilesMax = 1 << 19
)

// totals keeps the bytes of keys with many files, so that Store.Key reads only the files that have changed since its last call. Nothing
// of it is stored. The zero value is empty.
//
// A file is noted after it has changed, and a reader takes the notes before it opens its view. So the reader may read a file again that
// it has seen in its new state, and misses none.
type totals struct {
	mu    sync.Mutex
	slots map[api.Slot]map[string]*total // by key
	files int                            // the sum of total.counted
}

// total is the bytes of a key's files.
type total struct {
	// totals.mu guards these.
	changed map[string]bool // by Name.File
	counted int

	reading sync.Mutex
	files   map[string]usage // nil: they were not read yet
	sum     usage
}

// usage is the bytes of some files.
type usage struct{ used, free int64 }

func (u usage) plus(v usage) usage  { return usage{u.used + v.used, u.free + v.free} }
func (u usage) minus(v usage) usage { return usage{u.used - v.used, u.free - v.free} }

// begin has the total of a key kept from its next reading on.
func (t *totals) begin(slot api.Slot, key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.slots == nil {
		t.slots = make(map[api.Slot]map[string]*total)
	}
	if t.slots[slot] == nil {
		t.slots[slot] = make(map[string]*total)
	}
	if t.slots[slot][string(key)] == nil {
		t.slots[slot][string(key)] = new(total)
		t.count(t.slots[slot][string(key)], totalFilesMin)
	}
}

// lock returns the total of a key, or nil. The caller calls unlock for a total.
func (t *totals) lock(slot api.Slot, key []byte) *total {
	t.mu.Lock()
	kept := t.slots[slot][string(key)]
	t.mu.Unlock()
	if kept != nil {
		kept.reading.Lock()
	}
	return kept
}

// takeNotes returns the files of a locked total that have to be read again. The total may be nil.
func (t *totals) takeNotes(kept *total) map[string]bool {
	if kept == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := kept.changed
	kept.changed = nil
	return changed
}

// has reports whether a total has got all notes so far.
func (t *totals) has(slot api.Slot, key []byte, kept *total) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.slots[slot][string(key)] == kept
}

// unlock ends a reading. One that has failed has lost its notes, so the total is forgotten.
func (t *totals) unlock(slot api.Slot, key []byte, kept *total, hasFailed bool) {
	defer kept.reading.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.slots[slot][string(key)] != kept:
	case hasFailed || len(kept.files) < totalFilesMin:
		t.remove(slot, string(key))
	default:
		t.count(kept, len(kept.files))
	}
}

// count notes how many files a total has, and makes room for them. It needs the lock.
func (t *totals) count(kept *total, files int) {
	t.files, kept.counted = t.files+files-kept.counted, files
	for slot, keys := range t.slots {
		for key, other := range keys {
			if t.files <= totalFilesMax {
				return
			} else if other != kept {
				t.remove(slot, key)
			}
		}
	}
}

// note is called after the description of a file may have changed.
func (t *totals) note(name Name) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch kept := t.slots[name.Slot][string(name.Key)]; {
	case kept == nil:
	case len(kept.changed) >= kept.counted: // the total is not read, or it is cheaper to read all
		t.remove(name.Slot, string(name.Key))
	case kept.changed == nil:
		kept.changed = map[string]bool{name.File: true}
	default:
		kept.changed[name.File] = true
	}
}

// replacing is called before all files of a key are replaced, or with a nil key those of a slot. The caller calls done afterwards.
func (t *totals) replacing(slot api.Slot, key []byte) (done func()) {
	t.forget(slot, key)
	return func() { t.forget(slot, key) }
}

func (t *totals) forget(slot api.Slot, key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.remove(slot, string(key)); key == nil {
		for key := range t.slots[slot] {
			t.remove(slot, key)
		}
	}
}

// remove needs the lock.
func (t *totals) remove(slot api.Slot, key string) {
	if kept := t.slots[slot][key]; kept != nil {
		t.files -= kept.counted
		if delete(t.slots[slot], key); len(t.slots[slot]) == 0 {
			delete(t.slots, slot)
		}
	}
}

// update brings a total up to the view of a scan.
func (t *total) update(scan *keyScan, key []byte, changed map[string]bool) (err error) {
	if t.files == nil {
		t.files = make(map[string]usage)
		t.sum, err = scan.pageBytes(key, func(file []byte, u usage) { t.files[string(file)] = u })
		return err
	}
	for file := range changed {
		d, err := readDescription(scan.view, Name{Key: key, File: file})
		if err != nil {
			return err
		}
		now, err := scan.usageOfFile(file, d)
		if err != nil {
			return err
		}
		t.sum = t.sum.minus(t.files[file]).plus(now)
		if t.files[file] = now; now == (usage{}) {
			delete(t.files, file)
		}
	}
	return nil
}
