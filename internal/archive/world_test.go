package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sort"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// TestMain makes the channels of the compressors, which must not belong to the bubble of a test.
func TestMain(m *testing.M) {
	_, _ = decompressor().DecodeAll(compressor().EncodeAll([]byte("x"), nil), nil)
	os.Exit(m.Run())
}

const (
	testID    = "00000000000000aa"
	testSlots = 4
	day       = 24 * time.Hour
)

// The service of these tests keeps a text for each key. The first byte of a record says what it does with the rest.
const (
	doAppend = '+' // also what was staged
	doSet    = '='
	doStage  = 's'
	doDelete = '-'
)

func foldText(ctx context.Context, s *Stream, to io.Writer) (exists bool, err error) {
	var text, staged []byte
	if image := s.Image(ctx); image != nil {
		defer image.Close()
		if text, err = io.ReadAll(image); err != nil {
			return false, err
		}
	}
	for r, err := range s.Records(ctx) {
		if err != nil {
			return false, err
		}
		text, staged = applyText(text, staged, r.Data)
	}
	_, err = to.Write(text)
	return len(text) > 0, err
}

func applyText(text, staged, record []byte) (_, _ []byte) {
	switch record[0] {
	case doStage:
		return text, slices.Concat(staged, record[1:])
	case doAppend:
		return slices.Concat(text, staged, record[1:]), nil
	case doSet:
		return record[1:], nil
	default:
		return nil, nil
	}
}

// world is primaries, a control plane and an archiver, under a simulated clock.
type world struct {
	*testing.T
	random  *rand.Rand
	bucket  *faultyBucket
	archive *Archive
	control *fakeControl
	leap    time.Duration // of the archiver's clock; the control's lock guards it

	logs    [testSlots]slotLog
	pending Bundle
	past    map[string][]version // by key
}

type slotLog struct {
	end    Position
	epoch  api.Epoch
	lines  uint64
	texts  map[string][]byte
	staged map[string][]byte
}

type version struct {
	time time.Time
	text string
}

// inWorld runs a test in which all slots have begun empty.
func inWorld(t *testing.T, every, keep time.Duration, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, random: rand.New(rand.NewPCG(1, 2)), bucket: new(faultyBucket), past: make(map[string][]version)}
		w.archive = Open(w.bucket, NewKey(), testID)
		w.control = &fakeControl{settings: api.ArchiveSettings{ID: testID, Every: api.Duration(every), Keep: api.Duration(keep)}}
		for slot := range w.logs {
			w.logs[slot] = slotLog{epoch: 1, texts: make(map[string][]byte), staged: make(map[string][]byte)}
			w.beginLine(api.Slot(slot), "")
		}
		w.upload()
		test(w)
	})
}

// startArchiver runs one term after another until stop is called.
func (w *world) startArchiver() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			_ = RunArchiver(ctx, w.archiverConfig())
			time.Sleep(time.Second)
		}
	})
	stop = func() { cancel(); running.Wait() }
	w.Cleanup(stop)
	return stop
}

func (w *world) archiverConfig() ArchiverConfig {
	return ArchiverConfig{
		Archive: w.archive, Control: w.control, Order: w.control.order, Fold: foldText, TempDir: os.TempDir(),
		Cluster: func() Cluster { return Cluster{Settings: api.Settings{SlotBits: 2}} },
		Now: func() time.Time {
			w.control.mu.Lock()
			defer w.control.mu.Unlock()
			return time.Now().Add(w.leap)
		},
		Report: func(round, merge error) {
			if err := errors.Join(round, merge); err != nil && !errors.Is(err, errAway) {
				w.Errorf("the archiver fails: %v", err)
			}
		},
		Logger: slog.New(slog.DiscardHandler),
	}
}

func (w *world) rounds(count int) { time.Sleep(time.Duration(count) * w.control.settings.Round()) }

func slotOf(key string) api.Slot { return api.Slot(key[len(key)-1] % testSlots) }

// write commits one change, and returns the time after it.
func (w *world) write(key, request string, records ...string) time.Time {
	slot := slotOf(key)
	l := &w.logs[slot]
	for i, record := range records {
		time.Sleep(time.Millisecond)
		after := l.end
		l.end = Position{Epoch: l.epoch, Seq: after.Seq + 1, Digest: w.random.Uint64()}
		l.texts[key], l.staged[key] = applyText(l.texts[key], l.staged[key], []byte(record))
		w.pending.Segments = append(w.pending.Segments, Segment{Slot: slot, After: after, Records: []Record{{
			Position: l.end, Time: time.Now(), Key: []byte(key), Requests: []string{request}, Data: []byte(record),
			Continues: i > 0, Deletes: record[0] == doDelete,
		}}})
	}
	w.past[key] = append(w.past[key], version{time.Now(), string(l.texts[key])})
	return time.Now()
}

// image takes an image, in chunks of 100 bytes.
func (w *world) image(key string, base LineID, number *uint64) {
	l := &w.logs[slotOf(key)]
	c := Chunk{Slot: slotOf(key), Key: []byte(key), At: l.end, Time: time.Now(), Base: base, IsAbsent: len(l.texts[key]) == 0}
	for rest := l.texts[key]; !c.IsLast; c.Index++ {
		size := min(len(rest), 100)
		c.Data, rest, c.IsLast, c.Number = rest[:size], rest[size:], size == len(rest), *number
		w.pending.Chunks = append(w.pending.Chunks, c)
		*number++
	}
}

// beginLine begins a line, and calls between before it takes the images of the base.
func (w *world) beginLine(slot api.Slot, reason string, between ...func()) {
	time.Sleep(time.Millisecond)
	l := &w.logs[slot]
	l.lines++
	id, keys, chunks := LineID{l.epoch, l.lines}, slices.Sorted(maps.Keys(l.texts)), uint64(0)
	w.pending.Begins = append(w.pending.Begins, Begin{Slot: slot, Line: id, At: l.end, Time: time.Now(), Reason: reason})
	for _, do := range between {
		do()
	}
	for _, key := range keys {
		w.image(key, id, &chunks)
	}
	w.pending.Completes = append(w.pending.Completes, Complete{Slot: slot, Line: id, Chunks: chunks})
}

// take returns what was not uploaded yet.
func (w *world) take() *Bundle {
	b := w.pending
	w.pending = Bundle{}
	return &b
}

func (w *world) upload() { w.send(w.take()) }

func (w *world) send(b *Bundle) {
	for w.archive.Upload(w.Context(), b) != nil {
		time.Sleep(time.Second)
	}
	w.control.mu.Lock()
	defer w.control.mu.Unlock()
	w.control.uploads++
}

func (w *world) read() *Reader {
	w.Helper()
	r, err := w.archive.Read(w.Context(), ReadOptions{})
	if err != nil {
		w.Fatal(err)
	}
	return r
}

func (w *world) textAt(r *Reader, key string, at Point) (string, error) {
	s, err := r.Open(w.Context(), slotOf(key), []byte(key), State, at)
	var text bytes.Buffer
	if err == nil {
		_, err = foldText(w.Context(), s, &text)
	}
	return text.String(), err
}

func (w *world) restore(r *Reader, key string, moment time.Time) (string, error) {
	at, err := r.At(w.Context(), slotOf(key), []byte(key), moment)
	if err != nil {
		return "", err
	}
	return w.textAt(r, key, at)
}

// check fails unless the archive has a key as it was at a moment.
func (w *world) check(r *Reader, key string, moment time.Time) {
	w.Helper()
	want, past := "", w.past[key]
	if i := sort.Search(len(past), func(i int) bool { return past[i].time.After(moment) }); i > 0 {
		want = past[i-1].text
	}
	if got, err := w.restore(r, key, moment); got != want || err != nil {
		w.Fatalf("%s at %s: got %.80q, %v, want %.80q", key, moment, got, err, want)
	}
}

// checkAll checks each key at a moment, and just before and after each of its changes since.
func (w *world) checkAll(since time.Time) (checked int) {
	w.Helper()
	r := w.read()
	for key, past := range w.past {
		w.check(r, key, since)
		for _, v := range past {
			if v.time.After(since) {
				w.check(r, key, v.time.Add(-time.Microsecond))
				w.check(r, key, v.time)
				checked += 2
			}
		}
	}
	return checked
}

func (w *world) refuses(key string, moment time.Time, want error) {
	w.Helper()
	if got, err := w.restore(w.read(), key, moment); !errors.Is(err, want) {
		w.Fatalf("%s at %s: got %q, %v, want %v", key, moment, got, err, want)
	}
}

func (w *world) objects() (all []bucket.Object, size int64) {
	all, _ = w.bucket.Memory.List(w.Context(), "")
	for _, object := range all {
		size += object.Size
	}
	return all, size
}

// writeRandom changes one of some keys, and sometimes takes its image.
func (w *world) writeRandom(keys int) {
	key, text := fmt.Sprint("key", w.random.IntN(keys)), fmt.Sprintf("%016x", w.random.Uint64())
	switch choice := w.random.IntN(40); {
	case choice < 1:
		w.write(key, text, "-")
	case choice < 4:
		w.write(key, text, "="+text)
	case choice < 10:
		w.write(key, text, "s"+text, "s.", "+!")
	case choice < 11:
		w.image(key, LineID{}, new(uint64))
	default:
		w.write(key, text, "+"+text)
	}
}

// fakeControl commits catalogs as the control plane does.
type fakeControl struct {
	settings api.ArchiveSettings

	mu       sync.Mutex
	term     uint64
	catalog  api.ArchiveCatalog
	summary  api.ArchiveSummary
	uploads  uint64
	rotates  bool
	erasures []api.ArchiveErasure
	erased   []api.ArchiveErased
}

func (c *fakeControl) order() api.ArchiveOrder {
	c.mu.Lock()
	defer c.mu.Unlock()
	archiver := &api.ArchiverOrder{Uploads: c.uploads, Erasures: c.erasures, Rotates: c.rotates}
	return api.ArchiveOrder{ArchiveSettings: c.settings, Catalog: c.catalog, Archiver: archiver}
}

func (c *fakeControl) BeginTerm(context.Context, string) (api.ArchiveTerm, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term++
	return api.ArchiveTerm{Term: c.term, Catalog: c.catalog}, nil
}

func (c *fakeControl) Commit(_ context.Context, commit api.ArchiveCommit) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if commit.Term != c.term || commit.Catalog.Number != c.catalog.Number+1 {
		return api.NewProblem(api.CodeConflict, "another term")
	}
	c.catalog, c.summary, c.erased = commit.Catalog, commit.Summary, append(c.erased, commit.Erased...)
	if len(commit.Erased) > 0 {
		c.erasures = nil
	}
	return nil
}

func (c *fakeControl) Snapshot(context.Context) ([]byte, error) { return []byte("snapshot"), nil }

func (c *fakeControl) lastSummary() api.ArchiveSummary {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.summary
}

var errAway = errors.New("the bucket is away")

// faultyBucket counts requests, and fails a share of them, before or after they have taken effect.
type faultyBucket struct {
	bucket.Memory

	mu       sync.Mutex
	random   *rand.Rand // nil: none fails
	requests int
}

func (b *faultyBucket) failWith(random *rand.Rand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.random = random
}

func (b *faultyBucket) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.requests
}

func (b *faultyBucket) do(request func() error) error {
	b.mu.Lock()
	choice := 99
	if b.requests++; b.random != nil {
		choice = b.random.IntN(100)
	}
	b.mu.Unlock()
	if choice < 1 {
		return errAway
	}
	if err := request(); err != nil || choice >= 2 {
		return err
	}
	return errAway
}

func (b *faultyBucket) Put(ctx context.Context, name string, data []byte) error {
	return b.do(func() error { return b.Memory.Put(ctx, name, data) })
}

func (b *faultyBucket) Get(ctx context.Context, name string) (data []byte, err error) {
	err = b.do(func() error { data, err = b.Memory.Get(ctx, name); return err })
	return data, err
}

func (b *faultyBucket) GetRange(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = b.do(func() error { data, err = b.Memory.GetRange(ctx, name, offset, length); return err })
	return data, err
}

func (b *faultyBucket) List(ctx context.Context, dir string) (all []bucket.Object, err error) {
	err = b.do(func() error { all, err = b.Memory.List(ctx, dir); return err })
	return all, err
}

func (b *faultyBucket) Delete(ctx context.Context, names ...string) error {
	return b.do(func() error { return b.Memory.Delete(ctx, names...) })
}
