package archive

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
)

// TestThirtyDays: with a retention of 30 days, the archive stops growing, and has every moment of the retention. When writes end, it
// shrinks to one image of each key, and sends no request.
func TestThirtyDays(t *testing.T) {
	tier.Long(t)
	const keep = 30 * day
	inWorld(t, 2*time.Minute, keep, func(w *world) {
		w.startArchiver()
		began, largest, checked := time.Now(), [3]int64{}, 0
		for hour := 0; hour < 3*37*24; hour += 2 {
			for range 4 {
				w.writeRandom(40)
			}
			if w.upload(); hour%(20*24) == 100 {
				w.beginLine(1, "for a test")
			}
			w.rounds(1)
			if objects, size := w.objects(); len(objects) > 400 {
				t.Fatalf("%d objects after %d hours", len(objects), hour)
			} else if hour%24 == 0 {
				largest[hour/24/37] = max(largest[hour/24/37], size-w.catalogSize())
			}
			if hour%(27*24) == 27*24-2 {
				checked += w.checkAll(latest(began, time.Now().Add(-keep)))
			}
		}
		if largest[2] > largest[1]*5/4 || w.control.lastSummary().GapCount > 0 {
			t.Errorf("the largest sizes in three periods are %v; the summary is %+v", largest, w.control.lastSummary())
		}
		w.refuses("key1", time.Now().Add(-keep*3/2), ErrExpired)

		time.Sleep(2 * keep)
		requests := w.bucket.count()
		time.Sleep(keep)
		if more := w.bucket.count() - requests; more > 0 {
			t.Errorf("an idle archive has sent %d requests", more)
		}
		w.checkAll(time.Now().Add(-keep))
		r := w.read()
		for key := range w.past {
			for change := range r.Changes(w.Context(), slotOf(key), []byte(key)) {
				t.Fatalf("%s still has %+v", key, change)
			}
		}
		t.Logf("%d moments restored; the largest sizes in three periods of 37 days: %v bytes; when idle: %d", checked, largest, r.catalog.Runs[0].Bytes)
	})
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (w *world) catalogSize() (size int64) {
	catalogs, _ := w.bucket.Memory.List(w.Context(), w.archive.path(dirCatalog))
	for _, object := range catalogs {
		size += object.Size
	}
	return size
}

// TestFailingBucket: any request of the archiver may fail, also after it has taken effect, and bundles are late or repeated.
func TestFailingBucket(t *testing.T) {
	const keep = 8 * time.Hour
	for seed := range uint64(tier.Size(1, 3)) {
		inWorld(t, 5*time.Second, keep, func(w *world) {
			w.random = rand.New(rand.NewPCG(seed, 3))
			w.startArchiver()
			w.bucket.failWith(rand.New(rand.NewPCG(seed, 4)))
			late := new(Bundle)
			for range 600 {
				w.writeRandom(12)
				switch b := w.take(); w.random.IntN(10) {
				case 0:
					w.send(late)
					late = b
				case 1:
					late.add(b)
					fallthrough
				default:
					w.send(b)
				}
				time.Sleep(2 * time.Minute)
			}
			w.send(late)
			w.bucket.failWith(nil)
			w.checkAll(time.Now().Add(-keep))
			w.rounds(3)
			w.checkAll(time.Now().Add(-keep))
			if s := w.control.lastSummary(); s.GapCount+s.Stalled+len(s.Faults) > 0 || w.read().catalog.Horizon.IsZero() {
				t.Errorf("seed %d: %+v", seed, s)
			}
		})
	}
}

// TestClockLeaps: a clock that is a year ahead lets nothing expire at once, and a record from the future hides no gap.
func TestClockLeaps(t *testing.T) {
	inWorld(t, time.Minute, 30*day, func(w *world) {
		began := time.Now()
		w.startArchiver()
		w.write("key1", "r1", "+a")
		w.write("key1", "r2", "+b")
		w.pending.Segments[1].Records[0].Time = time.Now().Add(365 * day)
		w.upload()
		w.rounds(2)
		w.control.mu.Lock()
		w.leap = 365 * day
		w.control.mu.Unlock()
		time.Sleep(14 * day)
		w.checkAll(began)
	})
}

// TestClockSetBack: if the times of changes are not in their order, the moments between them are refused.
func TestClockSetBack(t *testing.T) {
	inWorld(t, time.Second, day, func(w *world) {
		first := w.write("key1", "r1", "+a")
		time.Sleep(time.Minute)
		w.write("key1", "r2", "+b")
		w.write("key1", "r3", "+c")
		w.pending.Segments[2].Records[0].Time = first.Add(time.Second)
		w.upload()
		w.startArchiver()
		w.rounds(1)
		w.refuses("key1", first.Add(2*time.Second), ErrAmbiguous)
		w.check(w.read(), "key1", first)
		w.check(w.read(), "key1", time.Now())
	})
}
