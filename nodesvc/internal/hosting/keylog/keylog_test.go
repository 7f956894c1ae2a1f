package keylog

import (
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/wait"
)

var key = []byte("acme")

// testNode applies records to a store. With a fault, it applies them only if isApplied.
type testNode struct {
	store *keystate.Store
	isNew bool // it has not registered

	mu        sync.Mutex
	fault     error
	isApplied bool
	written   int // bytes
}

func newNode(t *testing.T) *testNode {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return &testNode{store: store}
}

func (n *testNode) IsRegistered() bool { return !n.isNew }
func (n *testNode) Owns(api.Slot) bool { return true }

func (*testNode) WouldWriteAlone(api.Slot) bool               { return false }
func (*testNode) TryDelayHandover([]byte) (annex.Delay, bool) { return nil, false }

func (n *testNode) UpdateAnnex(_ context.Context, slot api.Slot, _ []byte, records iter.Seq2[[]byte, error]) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for record, err := range records {
		if n.written += len(record); err == nil && (n.fault == nil || n.isApplied) {
			_, err = n.store.Apply(slot, record)
		}
		if err != nil {
			return err
		}
	}
	return n.fault
}

// say writes lines in one activation.
func say(t *testing.T, b *Book, lines ...string) {
	log := b.Log(t.Context(), 1, key)
	for _, line := range lines {
		log.Add(api.KeyLogLine{Text: line, Release: 3})
	}
	log.Close()
}

func read(t *testing.T, b *Book, since time.Time, after string, limit int) (log api.KeyLog, text string) {
	t.Helper()
	log, err := b.Lines(1, key, since, after, limit)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range log.Lines {
		text += line.Text
	}
	return log, text
}

func want(t *testing.T, b *Book, text string) {
	t.Helper()
	if _, got := read(t, b, time.Time{}, "", 1000); got != text {
		t.Errorf("the log has %q, want %q", got, text)
	}
}

// TestNoLineTwice: a write fails, another primary may write, and the write is repeated.
func TestNoLineTwice(t *testing.T) {
	f := func(code api.Code, isApplied bool, ofOther, stored string) {
		t.Helper()
		n := newNode(t)
		b := NewBook(n, n.store)
		say(t, b, "a")
		n.fault, n.isApplied = api.NewProblem(code, ""), isApplied
		say(t, b, "b")
		want(t, b, "ab")
		if n.fault = nil; ofOther != "" {
			say(t, NewBook(n, n.store), ofOther)
		}
		say(t, b, "c")
		want(t, b, stored)
		want(t, NewBook(n, n.store), stored)
	}
	f(api.CodeOutcomeUnknown, true, "", "abc")
	f(api.CodeOutcomeUnknown, false, "", "abc")
	f(api.CodeOutcomeUnknown, true, "x", "abxc")
	f(api.CodeOutcomeUnknown, false, "x", "axc")
	f(api.CodeStorageFull, false, "", "abc")
	f(api.CodeStorageFull, false, "x", "axbc")
}

func TestWritesWithoutClose(t *testing.T) {
	n := newNode(t)
	b := NewBook(n, n.store)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	defer running.Wait()
	defer stop()
	b.Log(ctx, 1, key).Add(api.KeyLogLine{Text: "a"})
	wait.For(t, "the line in the store", func() bool {
		want(t, b, "a")
		_, err := n.store.Value(1, annexkey.Log.Of(key))
		return err == nil
	})
}

func TestBeforeRegistration(t *testing.T) {
	n := newNode(t)
	n.isNew = true
	b := NewBook(n, n.store)
	say(t, b, "a")
	want(t, b, "a")
	want(t, NewBook(n, n.store), "")
	n.isNew = false
	say(t, b, "b")
	want(t, NewBook(n, n.store), "ab")
}

func TestFollow(t *testing.T) {
	n := newNode(t)
	b := NewBook(n, n.store)
	f := func(since time.Time, after string, limit int, text string, dropped int64) api.KeyLog {
		t.Helper()
		log, got := read(t, b, since, after, limit)
		if got != text || log.Dropped != dropped {
			t.Errorf("after %q: got %q, %d dropped; want %q, %d", after, got, log.Dropped, text, dropped)
		}
		return log
	}
	var always time.Time
	empty := f(always, "", 9, "", 0)
	say(t, b, "a", "b", "\xff")
	f(always, "1f-3", 2, "b\xff", 0)
	first := f(always, empty.Next, 9, "ab\xff", 0)
	f(first.Lines[1].Time, "", 9, "b\xff", 0)
	say(t, b, "d", "e", "f")
	f(always, f(always, first.Next, 2, "ef", 1).Next, 9, "", 0)
}

// TestFlood: memory and store are bounded, the newest lines stay, and the log says where lines are missing.
func TestFlood(t *testing.T) {
	n := newNode(t)
	b, lines := NewBook(n, n.store), make([]string, 1000)
	for i := range lines {
		lines[i] = fmt.Sprintf("%01000d", i)
	}
	for range 10 {
		say(t, b, lines...)
	}
	const fit = waitingMax / (1000 + lineCost)
	log, text := read(t, b, time.Time{}, "", 1<<20)
	note := log.Lines[len(log.Lines)-1-fit]
	if len(text) > sizeMax || len(text) < keptSize*9/10 || !strings.HasSuffix(text, lines[999]) || !strings.Contains(note.Text, fmt.Sprint(1000-fit, " lines")) {
		t.Errorf("the log has %d bytes, and the note %+v", len(text), note)
	}
	shared, now, due := new(time.Time), time.Now(), 0
	for range 100 {
		if (&waiting{shared: shared, size: waitingMax}).IsDue(now) {
			due++
		}
	}
	if due*waitingMax > nodeRate+waitingMax || !(&waiting{shared: shared, size: smallBatch}).IsDue(now) {
		t.Errorf("%d floods are written at once, or a small batch waits for them", due)
	}
}

// TestRestoreDeletesKey: the log goes with a key that the backup lacks.
func TestRestoreDeletesKey(t *testing.T) {
	n := newNode(t)
	b := NewBook(n, n.store)
	say(t, b, "a")
	err := b.AroundRestore(t.Context(), 1, nil, func() error {
		_, err := n.store.Apply(1, keystate.ValueRecord(annexkey.Log.Of(key), nil))
		return err
	})
	if want(t, b, ""); err != nil {
		t.Error(err)
	}
}

// TestTrickle: single lines do not have a full log written again and again.
func TestTrickle(t *testing.T) {
	n := newNode(t)
	b := NewBook(n, n.store)
	for range 4 {
		text := make([]byte, keptSize/4)
		rand.Read(text)
		say(t, b, string(text))
	}
	n.written = 0
	for range 500 {
		say(t, b, "a")
	}
	if n.written > keptSize/4 {
		t.Errorf("500 lines have written %d bytes", n.written)
	}
}

// TestNoLineAfterDeletion: a request that a deletion has ended leaves nothing for the next owner of the name.
func TestNoLineAfterDeletion(t *testing.T) {
	n := newNode(t)
	b := NewBook(n, n.store)
	amend := func(text string) { b.Amend(1, key, func(w *waiting) { w.add(api.KeyLogLine{Text: text}) }) }
	log := b.Log(t.Context(), 1, key)
	if err := log.Delete(t.Context()); err != nil {
		t.Fatal(err)
	}
	amend("a")
	log.Close()
	say(t, b, "b")
	amend("c")
	b.Add(1, key, api.KeyLogLine{Text: "the key has no directory"})
	want(t, b, "bc")
}
