package slotstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/blob"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// sweepTouched removes the files that have lost all pointers, and reduces those that have lost half.
func (s *Store) sweepTouched(ctx context.Context) error {
	return s.sweep(ctx, s.blobs.where(func(f *blobFile) bool { return f.isTouched }), func(used, size int) bool { return used <= size/2 })
}

// purgeBlobs removes or reduces the files of a slot that have lost any pointer.
func (s *Store) purgeBlobs(ctx context.Context, slot api.Slot) error {
	if s.blobs == nil {
		return nil
	}
	return s.blobs.Sweep(ctx, func(ctx context.Context) error {
		files := s.blobs.where(func(f *blobFile) bool { return f.slot() == slot && (f.isTouched || f.used < f.size) })
		return s.sweep(ctx, files, func(used, size int) bool { return used < size })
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
func (s *Store) sweep(ctx context.Context, files []*blobFile, isDue func(used, size int) bool) (err error) {
	defer s.recoverPanic(&err)
	defer func() {
		if err != nil {
			s.blobs.touch(files)
		}
	}()
	due := make(map[*blobFile][]blob.Pointer)
	for _, f := range files {
		s.blobs.change(func() { f.isTouched = false })
		pointers, used, err := s.pointersTo(f)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if s.blobs.change(func() { f.used = used }); isDue(used, f.size) {
			due[f] = pointers
		}
	}
	if len(due) == 0 {
		return nil
	}
	if err := s.blobs.AwaitReaders(ctx); err != nil {
		return err
	}
	return s.free(ctx, due)
}

func (b *blobs) change(do func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do()
}

// pointersTo returns the pointers to a file, and how many of its bytes they use.
func (s *Store) pointersTo(f *blobFile) (pointers []blob.Pointer, used int, err error) {
	err = s.eachPointerTo(f, func(_ []byte, p blob.Pointer) {
		pointers = append(pointers, p)
		used += int(p.Length)
	})
	return pointers, used, err
}

func (s *Store) eachPointerTo(f *blobFile, visit func(key []byte, p blob.Pointer)) error {
	if err := s.Err(); err != nil {
		return err
	}
	values, err := s.db.NewIter(&pebble.IterOptions{LowerBound: f.first, UpperBound: append(f.last[:len(f.last):len(f.last)], 0)})
	if err != nil {
		return s.failRead(err)
	}
	for ok := values.First(); ok; ok = values.Next() {
		if value := values.Value(); len(value) >= blob.PointerSize && blob.Name(value) == f.name {
			visit(values.Key(), blob.ReadPointer(value))
		}
	}
	if err := errors.Join(values.Error(), values.Close()); err != nil {
		return s.failRead(err)
	}
	return nil
}

// free leaves of each file only the bytes of its pointers. The first write also makes the loss of the other pointers durable.
func (s *Store) free(ctx context.Context, due map[*blobFile][]blob.Pointer) error {
	err := s.write(s.durably, func(batch *pebble.Batch) (err error) {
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
			err = s.reduce(f, pointers)
		} else if err = s.blobs.Remove(f.name); err == nil {
			s.blobs.forget(f)
		}
	}
	if err = errors.Join(err, s.blobs.Sync()); err != nil && !errors.Is(err, ctx.Err()) {
		return s.Fail("free a file", err)
	}
	return err
}

func (s *Store) reduce(f *blobFile, pointers []blob.Pointer) error {
	if err := cmp.Or(s.blobs.Reduce(pointers), s.blobs.Sync()); err != nil {
		return err
	}
	s.blobs.change(func() { f.size = f.used })
	return s.write(pebble.NoSync, func(batch *pebble.Batch) error { return batch.Set(f.entryKey(), f.entry(f.size), nil) })
}

// verifyBlobs is VerifyFiles for the files of package blob.
func (s *Store) verifyBlobs(part, parts int, pace func(bytes int) error) error {
	if s.blobs == nil {
		return nil
	}
	for _, f := range s.blobs.where(func(f *blobFile) bool { return (int(f.name[14])<<8|int(f.name[15]))%parts == part }) {
		reading := s.blobs.BeginReading()
		pointers, _, err := s.pointersTo(f)
		if err == nil {
			err = s.blobs.Verify(pointers, pace)
		}
		if reading.End(); errors.Is(err, sticky.ErrDamaged) {
			s.Set(err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
