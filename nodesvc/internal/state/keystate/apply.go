package keystate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

const (
	// moveBatch is how many bytes of staged pages are moved into place at once.
	moveBatch = 4 << 20
	// numbersMax is how many numbers of changed pages are collected for OnApply.
	numbersMax = 1 << 18
)

// applier applies a record about a database.
type applier struct {
	store  *Store
	name   Name
	seq    ownership.Seq
	record record

	hasChanged bool // the database
	numbers    []uint32
}

func (s *Store) newApplier(slot api.Slot, seq ownership.Seq, r record) applier {
	return applier{store: s, name: Name{Slot: slot, Key: r.key, File: string(r.file)}, seq: seq, record: r}
}

func (a *applier) apply() error {
	d, err := readDescription(a.store.Slot(a.name.Slot), a.name)
	if err != nil {
		return err
	}
	r := a.record
	if d.isStale(r) {
		return a.store.skip(a.name.Slot, a.seq)
	}
	defer a.store.totals.note(a.name)
	a.hasChanged = r.kind != changePart
	switch r.kind {
	case databaseChanged:
		return a.update(func(batch slotstore.Batch) error { return a.change(batch, d) })
	case changePart:
		return a.update(func(batch slotstore.Batch) error { return a.stage(batch, d) })
	case changeComplete:
		return a.complete(d)
	default:
		defer a.reclaim(d.content.size() + d.staged.size())
		return a.update(func(batch slotstore.Batch) error {
			deletePages(batch, d.content)
			deletePages(batch, d.staged.content)
			batch.Delete(databaseKey(a.name))
			return nil
		})
	}
}

// isStale reports whether a record was made for another state of the database.
func (d database) isStale(r record) bool {
	return r.base != d.version || r.kind == changePart && r.part > 0 && !d.staged.continues(r) ||
		r.kind == changeComplete && r.part != d.staged.parts
}

// continues reports whether a part follows those that have been staged.
func (s staged) continues(r record) bool {
	return r.part == s.parts && r.pageSize == s.pageSize && r.pageCount == s.pageCount
}

func (a *applier) update(change func(slotstore.Batch) error) error {
	return a.store.Update(a.name.Slot, a.seq, func(batch slotstore.Batch) error {
		a.deferPurge(batch)
		return change(batch)
	})
}

// change applies a change that is in one record.
func (a *applier) change(batch slotstore.Batch, d database) error {
	number := nextNumber(batch)
	deleteStaged(batch, d)
	old := d.content
	d.version, d.staged = number, staged{}
	d.content.pageSize, d.content.pageCount = a.record.pageSize, a.record.pageCount
	if old.pageSize != d.content.pageSize {
		deletePages(batch, old)
		old, d.content.id = content{}, number
	}
	a.numbers = []uint32{}
	if err := a.patch(batch, old, d.content.id); err != nil {
		return err
	}
	if old.id == 0 {
		a.numbers = nil
	}
	deletePagesAfter(batch, old, d.content.pageCount)
	batch.Set(databaseKey(a.name), d.append(nil))
	return nil
}

// stage applies a part of a large change: it stores the changed pages beside those of the database, and new ones after them. Nothing
// reads them before the change is complete.
func (a *applier) stage(batch slotstore.Batch, d database) error {
	if a.record.part == 0 {
		if d.staged.parts > 0 {
			err := batch.Ahead(func(ahead slotstore.Batch) error {
				a.deferPurge(ahead)
				deleteStaged(ahead, d)
				return nil
			})
			if err != nil {
				return err
			}
		}
		d.staged = staged{id: nextNumber(batch), pageSize: a.record.pageSize, pageCount: a.record.pageCount}
	}
	d.staged.parts++
	old := d.content
	if old.pageSize != a.record.pageSize {
		old = content{}
	}
	if err := batch.AheadOf(a.record.raw, func(ahead slotstore.Batch) error { return a.patch(ahead, old, d.staged.id) }); err != nil {
		return err
	}
	batch.Set(databaseKey(a.name), d.append(nil))
	return nil
}

// patch stores the pages that result from those of old and the record's patches: under id, or if old has pages, new ones after those.
func (a *applier) patch(batch slotstore.Batch, old content, id uint64) error {
	buffers := scratches.Get().(*scratch)
	defer scratches.Put(buffers)
	patches, err := a.record.patches.open(buffers, a.record.pageSize)
	if err != nil {
		return err
	}
	page := buffers.page[:a.record.pageSize]
	stored := a.store.Slot(a.name.Slot)
	for {
		number, whole, err := patches.next(a.record.pageCount)
		if err != nil || number == 0 {
			return err
		}
		target := id
		if old.id > 0 && number > old.pageCount {
			target = old.id
		}
		if a.numbers != nil {
			a.numbers = append(a.numbers, number)
		}
		if whole = whole || id != old.id; whole {
			if page := patches.whole(len(page)); page != nil {
				batch.Set(pageKey(target, number), page)
				continue
			}
			if err := readPage(stored, old, number, page); err != nil {
				return err
			}
		}
		patch := patches.rest
		if err := patches.apply(page); err != nil {
			return err
		}
		if whole {
			batch.Set(pageKey(target, number), page)
		} else {
			batch.Append(pageKey(target, number), patch[:len(patch)-len(patches.rest)])
		}
	}
}

// complete lets a staged change take effect. If the database had no pages of this size, the staged ones become its pages. Otherwise
// they are moved into place in batches. From the first batch on, readers see the new database. After a crash in between, the record is
// applied again, and moves all of them again.
func (a *applier) complete(d database) error {
	if d.content.pageSize != d.staged.pageSize {
		defer a.reclaim(d.content.size())
		return a.update(func(batch slotstore.Batch) error {
			deletePages(batch, d.content)
			d = database{version: nextNumber(batch), content: d.staged.content}
			batch.Set(databaseKey(a.name), d.append(nil))
			return nil
		})
	}
	moved, err := a.move(d)
	if err != nil {
		return err
	}
	if moved >= moveBatch || d.staged.pageCount < d.content.pageCount {
		cutOff := max(0, d.content.size()-d.staged.size())
		defer a.reclaim(int64(moved) + cutOff)
	}
	return a.update(func(batch slotstore.Batch) error {
		batch.DeleteCopies(pageKey(d.staged.id, 1), pageKey(d.staged.id+1, 0))
		deletePagesAfter(batch, d.content, d.staged.pageCount)
		d.content.pageCount = d.staged.pageCount
		d.version, d.staged = nextNumber(batch), staged{}
		batch.Set(databaseKey(a.name), d.append(nil))
		return nil
	})
}

// move copies the staged pages into place, and returns how many bytes they have. Until the last record counts as applied, the slot stays
// at the one before.
func (a *applier) move(d database) (moved int, err error) {
	slot := a.name.Slot
	before, err := a.store.Applied(slot)
	if err != nil {
		return 0, err
	}
	d.staged.moving = true
	set := func(batch slotstore.Batch) error {
		batch.Set(databaseKey(a.name), d.append(nil))
		return nil
	}
	if err := a.store.Update(slot, before, set); err != nil {
		return 0, err
	}
	a.numbers = newNumbers(d)
	view, err := a.store.OpenView(slot)
	if err != nil {
		return 0, err
	}
	defer view.Close()
	for next := uint32(1); next > 0; {
		err := a.store.Update(slot, before, func(batch slotstore.Batch) error {
			return batch.Ahead(func(ahead slotstore.Batch) error {
				size := 0
				size, next, err = a.moveSome(ahead, view, d, next)
				moved += size
				return err
			})
		})
		if err != nil {
			return 0, err
		}
	}
	if len(a.numbers) > numbersMax {
		a.numbers = nil
	}
	slices.Sort(a.numbers)
	return moved, nil
}

// newNumbers returns the numbers of the pages that a staged change adds to a database, at most one more than numbersMax.
func newNumbers(d database) []uint32 {
	numbers := []uint32{}
	for number := d.content.pageCount + 1; number <= d.staged.pageCount && len(numbers) <= numbersMax; number++ {
		numbers = append(numbers, number)
	}
	return numbers
}

// moveSome copies staged pages from number from on. It returns how many bytes they have, and the number of the next one, or 0.
func (a *applier) moveSome(batch slotstore.Batch, pages slotstore.Reader, d database, from uint32) (size int, next uint32, err error) {
	for page, err := range pages.Range(pageKey(d.staged.id, from), pageKey(d.staged.id+1, 0)) {
		if err != nil {
			return 0, 0, err
		}
		number := numberOfPage(page.Key)
		if size >= moveBatch {
			return size, number, nil
		}
		batch.Set(pageKey(d.content.id, number), page.Value)
		size += len(page.Value)
		if len(a.numbers) <= numbersMax {
			a.numbers = append(a.numbers, number)
		}
	}
	return size, 0, nil
}

// nextNumber counts a change in the slot's header, and returns its number.
func nextNumber(batch slotstore.Batch) uint64 {
	number := readNumber(batch.Header()) + 1
	putNumber(batch.Header(), number)
	return number
}

func deletePages(batch slotstore.Batch, c content) { deletePagesAfter(batch, c, 0) }

// deleteStaged deletes the pages of a change that is not completed.
func deleteStaged(batch slotstore.Batch, d database) {
	if d.staged.parts == 0 {
		return
	}
	deletePages(batch, d.staged.content)
	if d.content.id > 0 {
		batch.DeleteRange(pageKey(d.content.id, d.content.pageCount+1), pageKey(d.content.id+1, 0))
	}
}

// deletePagesAfter deletes the pages with higher numbers than last.
func deletePagesAfter(batch slotstore.Batch, c content, last uint32) {
	if c.id > 0 && c.pageCount > last {
		batch.DeleteRange(pageKey(c.id, last+1), pageKey(c.id+1, 0))
	}
}
