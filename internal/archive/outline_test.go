package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

const (
	// These keys are in one slot, so the small key's line needs the positions of the large key's records.
	smallKey, largeKey = "small1", "large1"

	largeBundles    = 20
	largeBundleSize = 256 << 10
)

// meteredBucket counts the bytes that are read of bundles.
type meteredBucket struct {
	bucket.Bucket
	bytes      atomic.Int64
	beforeRead func() // of a bundle; may be nil
}

func (b *meteredBucket) meter(name string, read func() ([]byte, error)) ([]byte, error) {
	if !strings.Contains(name, dirIn) {
		return read()
	}
	if b.beforeRead != nil {
		b.beforeRead()
	}
	data, err := read()
	b.bytes.Add(int64(len(data)))
	return data, err
}

func (b *meteredBucket) Get(ctx context.Context, name string) ([]byte, error) {
	return b.meter(name, func() ([]byte, error) { return b.Bucket.Get(ctx, name) })
}

func (b *meteredBucket) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return b.meter(name, func() ([]byte, error) { return b.Bucket.GetRange(ctx, name, offset, length) })
}

func (w *world) mergeAll() {
	stop := w.startArchiver()
	w.rounds(1)
	stop()
}

// uploadLarge uploads large bundles, of which one has the small key.
func (w *world) uploadLarge(count int) {
	for i := range count {
		noise := make([]byte, largeBundleSize)
		_, _ = rand.Read(noise)
		w.write(largeKey, "", "="+string(noise))
		if i == count/2 {
			w.write(smallKey, "", "+nine byte")
		}
		w.upload()
	}
}

func (w *world) readSmall(from bucket.Bucket) *Reader {
	w.Helper()
	wants := func(_ api.Slot, key []byte) bool { return string(key) == smallKey }
	r, err := Open(from, w.archive.key, testID).Read(w.Context(), ReadOptions{Wants: wants})
	if err != nil {
		w.Fatal(err)
	}
	return r
}

// checkSmall restores the small key, for the price of its own bundle and the outlines.
func (w *world) checkSmall(from *meteredBucket) {
	w.Helper()
	const budget = largeBundleSize + largeBundles*(6<<10)
	r := w.readSmall(from)
	w.check(r, smallKey, time.Now())
	if got := from.bytes.Load(); got > budget || r.Lost() != nil {
		w.Errorf("%d bytes of bundles were read, and %d may be; lost: %v", got, budget, r.Lost())
	}
	if got, want := r.Catalog().Lines, w.read().Catalog().Lines; !reflect.DeepEqual(got, want) {
		w.Errorf("the outlines give the lines %+v, and the bundles %+v", got, want)
	}
	w.Logf("%d bytes of bundles were read", from.bytes.Load())
}

func TestBudgetOfSmallRestore(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		w.mergeAll()
		for range 300 { // the first outline needs a second request
			w.write(largeKey, rand.Text(), "+x")
		}
		w.uploadLarge(largeBundles)
		w.checkSmall(&meteredBucket{Bucket: w.bucket})
		w.check(w.read(), largeKey, time.Now())
	})
}

// The archiver merges and deletes the first bundles after the reader has listed them. The reader gets the others only once.
func TestReaderIsOvertaken(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		w.mergeAll()
		w.uploadLarge(2)
		before := new(bucket.Memory)
		copyObjects := func(dir string) {
			objects, _ := w.bucket.List(w.Context(), w.archive.path(dir))
			for _, object := range objects {
				data, _ := w.bucket.Get(w.Context(), object.Name)
				_ = before.Put(w.Context(), object.Name, data)
			}
		}
		copyObjects("")
		merged, _ := w.bucket.List(w.Context(), w.archive.path(dirIn))
		w.mergeAll()
		w.uploadLarge(largeBundles)
		copyObjects(dirIn)
		overtake := sync.OnceFunc(func() {
			copyObjects("")
			_ = before.Delete(w.Context(), merged[0].Name, merged[1].Name)
		})
		w.checkSmall(&meteredBucket{Bucket: before, beforeRead: overtake})
	})
}

func TestDamagedOutline(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		w.mergeAll()
		w.uploadLarge(2)
		objects, _ := w.bucket.List(w.Context(), w.archive.path(dirIn))
		sound, _ := w.bucket.Get(w.Context(), objects[0].Name)
		for at := range headerSize + skippedHeadSize + 2*tagSize {
			damaged := bytes.Clone(sound)
			damaged[at] ^= 1
			_ = w.bucket.Put(w.Context(), objects[0].Name, damaged)
			if w.readSmall(w.bucket).Lost() == nil {
				w.Errorf("damage to byte %d is not noticed", at)
			}
		}
	})
}

// Earlier releases have stored large bundles without outlines.
func TestBundlesWithoutOutlines(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		w.mergeAll()
		w.uploadLarge(2)
		objects, _ := w.archive.list(w.Context(), dirIn)
		for _, object := range objects {
			raw, _ := w.archive.get(w.Context(), object.Name)
			_ = w.archive.put(w.Context(), object.Name, raw)
		}
		w.check(w.readSmall(w.bucket), smallKey, time.Now())
	})
}
