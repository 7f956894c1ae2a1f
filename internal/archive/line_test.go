package archive

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"
)

// bothWays runs a test with an archiver that merges before each check, and with one that has stopped after its first round.
func bothWays(t *testing.T, test func(w *world, settle func())) {
	for _, merges := range []bool{true, false} {
		inWorld(t, time.Second, day, func(w *world) {
			stop := w.startArchiver()
			if w.rounds(1); !merges {
				stop()
			}
			test(w, func() { w.upload(); w.rounds(stalledRounds + 2) })
		})
	}
}

func TestBeforeRequest(t *testing.T) {
	bothWays(t, func(w *world, settle func()) {
		w.write("key1", "r1", "+a")
		w.write("key5", "r2", "+other")
		w.write("key1", "r2", "sb", "+c")
		w.write("key1", "r3", "-")
		settle()
		r := w.read()
		for request, want := range map[string]string{"r1": "", "r2": "a", "r3": "abc"} {
			change, err := r.Before(w.Context(), slotOf("key1"), []byte("key1"), request)
			got, readErr := w.textAt(r, "key1", change.Before)
			if id, _ := ParsePoint(change.After.String()); got != want || id != change.After || errors.Join(err, readErr) != nil {
				t.Errorf("before %s: got %q, %v, %v, want %q", request, got, err, readErr, want)
			}
		}
		if _, err := r.Before(w.Context(), slotOf("key5"), []byte("key5"), "r1"); !errors.Is(err, ErrNoChange) {
			t.Errorf("a request of another key: %v", err)
		}
	})
}

// TestGap: the moments after a missing record are refused, until it arrives or a new line begins.
func TestGap(t *testing.T) {
	bothWays(t, func(w *world, settle func()) {
		known := w.write("key1", "r1", "+a")
		w.upload()
		w.write("key5", "r2", "+lost")
		lost := w.take()
		unknown := w.write("key1", "r3", "+b")
		settle()
		w.check(w.read(), "key1", known)
		w.refuses("key1", unknown, ErrGap)
		if _, lacks, err := w.read().Latest(slotOf("key1")); !errors.Is(lacks, ErrGap) || err != nil {
			t.Errorf("the latest point: %v, %v", lacks, err)
		}
		if s := w.control.lastSummary(); s.Time.After(unknown) && s.Stalled != 1 {
			t.Errorf("the summary: %+v", s)
		}
		w.send(lost)
		settle()
		w.checkAll(known)

		last := w.write("key1", "r4", "+c")
		w.upload()
		unknown = w.write("key1", "r5", "+d")
		w.take()
		w.beginLine(slotOf("key1"), "the hold was exceeded")
		again := time.Now()
		w.write("key1", "r6", "+e")
		settle()
		w.refuses("key1", unknown, ErrGap)
		w.check(w.read(), "key1", last)
		w.checkAll(again)
		if s := w.read().catalog.Summary(time.Now()); s.GapCount != 1 || !s.Gaps[0].From.Equal(last) || s.Stalled+s.Incomplete > 0 {
			t.Errorf("the summary: %+v", s)
		}
	})
}

// TestFork: a slot that was forced to a replica that is behind has other records with the same numbers.
func TestFork(t *testing.T) {
	bothWays(t, func(w *world, settle func()) {
		l := &w.logs[slotOf("key1")]
		w.write("key1", "r1", "+a")
		behind, texts := l.end, maps.Clone(l.texts)
		w.write("key1", "r2", "+lost")
		acknowledged := w.write("key1", "r3", "+too")
		w.upload()
		w.write("key1", "r4", "+late")
		late := w.take()
		l.end, l.texts, l.epoch = behind, texts, 2
		forked := w.write("key1", "r5", "+b")
		settle()
		w.refuses("key1", forked, ErrGap)
		w.beginLine(slotOf("key1"), "fork")
		again := time.Now()
		w.write("key1", "r6", "+c")
		w.send(late)
		settle()
		w.refuses("key1", forked, ErrGap)
		w.check(w.read(), "key1", acknowledged)
		w.checkAll(again)
	})
}

// TestBase: a key that changes before its image is taken is known from that image on. A base counts only when it is whole.
func TestBase(t *testing.T) {
	bothWays(t, func(w *world, settle func()) {
		w.write("key1", "r1", "+"+strings.Repeat("a", 350))
		w.write("key5", "r2", "+unchanged")
		w.upload()
		var begun, created time.Time
		w.beginLine(slotOf("key1"), "drill", func() {
			begun = time.Now()
			w.write("key1", "r3", "+b")
			created = w.write("key9", "r4", "+new")
		})
		missing := &Bundle{Chunks: []Chunk{w.pending.Chunks[1]}}
		w.pending.Chunks = append(w.pending.Chunks[:1], w.pending.Chunks[2:]...)
		settle()
		w.refuses("key5", created, ErrIncomplete)
		if at, lacks, err := w.read().Latest(slotOf("key1")); at.Line.Number != 1 || lacks == nil || err != nil {
			t.Errorf("the latest point: %v, %v, %v", at, lacks, err)
		}
		w.send(missing)
		w.send(missing)
		settle()
		w.refuses("key1", begun, ErrGap)
		w.check(w.read(), "key5", begun)
		w.check(w.read(), "key9", begun)
		w.checkAll(created)
	})
}

// TestBreak: a line ends with a record that the archive cannot follow, and has all moments before it.
func TestBreak(t *testing.T) {
	bothWays(t, func(w *world, settle func()) {
		w.write("key1", "r1", "+a")
		time.Sleep(time.Hour)
		idle := time.Now()
		broken := w.write("key1", "r2", "=restored")
		w.pending.Segments[1].Records[0].Effect = Breaks
		settle()
		w.check(w.read(), "key1", idle)
		w.refuses("key1", broken, ErrGap)
		w.beginLine(slotOf("key1"), "restored")
		settle()
		w.check(w.read(), "key1", idle)
		w.check(w.read(), "key1", time.Now())
	})
}
