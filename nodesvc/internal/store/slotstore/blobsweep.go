package slotstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// sweepTouched removes the files that have lost all pointers, and reduces those that have lost half.
func (b *blobs) sweepTouched(ctx context.Context) error {
	return b.sweep(ctx, b.where(func(f *blobFile) bool { return f.isTouched }), func(used, size int) bool { return used <= size/2 })
}

// purge removes or reduces the files of a slot that have lost any pointer.
func (b *blobs) purge(ctx context.Context, slot api.Slot) error {
	if b == nil {
		return nil
	}
	return b.Sweep(ctx, func(ctx context.Context) error {
		files := b.where(func(f *blobFile) bool { return f.slot() == slot && (f.isTouched || f.used < f.size) })
		return b.sweep(ctx, files, func(used, size int) bool { return used < size })
	})
}

func (b *blobs) where(isWanted func(*blobFile) bool) (files []*blobFile) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, f := range b.byName {
		if isWanted(f) {
			files = append(files, f)
		}
	}
	return files
}

// sweep counts the pointers to some files, and frees the other bytes of those that are due.
func (b *blobs) sweep(ctx context.Context, files []*blobFile, isDue func(used, size int) bool) (err error) {
	defer b.db.recoverPanic(&err)
	defer func() {
		if err != nil {
			b.touch(files)
		}
	}()
	due := make(map[*blobFile][]blob.Pointer)
	for _, f := range files {
		b.change(func() { f.isTouched = false })
		pointers, used, err := b.pointersTo(f)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if b.change(func() { f.used = used }); isDue(used, f.size) {
			due[f] = pointers
		}
	}
	if len(due) == 0 {
		return nil
	}
	if err := b.AwaitReaders(ctx); err != nil {
		return err
	}
	return b.free(ctx, due)
}

func (b *blobs) change(do func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do()
}

// pointersTo returns the pointers to a file, and how many of its bytes they use.
func (b *blobs) pointersTo(f *blobFile) (pointers []blob.Pointer, used int, err error) {
	err = b.eachPointerTo(f, func(_ []byte, p blob.Pointer) {
		pointers = append(pointers, p)
		used += int(p.Length)
	})
	return pointers, used, err
}

func (b *blobs) eachPointerTo(f *blobFile, visit func(key []byte, p blob.Pointer)) error {
	if err := b.db.failure.Err(); err != nil {
		return err
	}
	values, err := b.db.pebble.NewIter(&pebble.IterOptions{LowerBound: f.first, UpperBound: append(f.last[:len(f.last):len(f.last)], 0)})
	if err != nil {
		return b.db.failRead(err)
	}
	for ok := values.First(); ok; ok = values.Next() {
		if value := values.Value(); len(value) >= blob.PointerSize && blob.Name(value) == f.name {
			visit(values.Key(), blob.ReadPointer(value))
		}
	}
	if err := errors.Join(values.Error(), values.Close()); err != nil {
		return b.db.failRead(err)
	}
	return nil
}

// free leaves of each file only the bytes of its pointers. The first write also makes the loss of the other pointers durable.
func (b *blobs) free(ctx context.Context, due map[*blobFile][]blob.Pointer) error {
	err := b.db.write(b.db.durably, func(batch *pebble.Batch) (err error) {
		for f, pointers := range due {
			if pointers == nil {
				err = cmp.Or(err, batch.Delete(f.entryKey(), nil))
			}
		}
		return cmp.Or(err, batch.Set(probeKey, nil, nil))
	})
	// Removals come first, because a reduction needs room, and waits for it on a full disk.
	for _, f := range slices.SortedFunc(maps.Keys(due), func(a, b *blobFile) int { return len(due[a]) - len(due[b]) }) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			break
		} else if pointers := due[f]; pointers != nil {
			err = b.reduce(f, pointers)
		} else if err = b.Remove(f.name); err == nil {
			b.forget(f)
		}
	}
	if err = errors.Join(err, b.Sync()); err != nil && !errors.Is(err, ctx.Err()) {
		return b.db.fail("free a file", err)
	}
	return err
}

func (b *blobs) reduce(f *blobFile, pointers []blob.Pointer) error {
	if err := cmp.Or(b.Reduce(pointers), b.Sync()); err != nil {
		return err
	}
	b.change(func() { f.size = f.used })
	return b.db.write(pebble.NoSync, func(batch *pebble.Batch) error { return batch.Set(f.entryKey(), f.entry(f.size), nil) })
}

// verifyPart is VerifyFiles for the files of package blob.
func (b *blobs) verifyPart(part, parts int, pace func(bytes int) error) error {
	if b == nil {
		return nil
	}
	for _, f := range b.where(func(f *blobFile) bool { return (int(f.name[14])<<8|int(f.name[15]))%parts == part }) {
		reading := b.BeginReading()
		pointers, _, err := b.pointersTo(f)
		if err == nil {
			err = b.Verify(pointers, pace)
		}
		if reading.End(); errors.Is(err, sticky.ErrDamaged) {
			b.db.failure.Set(err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
