package keystate

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/tier"
)

// history makes random changes to the keys of one slot, and keeps what an archive would have.
type history struct {
	*testing.T
	random  *rand.Rand
	live    *Store
	images  map[string][]byte   // by key; nil: it had no state
	records map[string][][]byte // since the image
}

func imageOrNil(t *testing.T, s *Store, key string) []byte {
	t.Helper()
	if _, err := s.Key(testSlot, []byte(key)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return imageOf(t, s, key)
}

func each(records ...[]byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, record := range records {
			if !yield(record, nil) {
				return
			}
		}
	}
}

// update applies records as a node does, and sometimes stops early. They are applied after all were made, as if they were in flight.
func (h *history) update(key string, records iter.Seq2[[]byte, error]) {
	var appended [][]byte
	for record, err := range h.live.Stamped(testSlot, []byte(key), records) {
		if err != nil && !errors.Is(err, ErrStale) {
			h.Fatal(err)
		}
		if err != nil || h.random.IntN(8) == 0 {
			break
		}
		appended = append(appended, record)
	}
	applyRecords(h.T, h.live, appended...)
	h.records[key] = append(h.records[key], appended...)
}

// changed returns other content for a file: small or large, and mostly with the pages that it has.
func (h *history) changed(name Name) Changes {
	f := &file{pageSize: []int{1024, 4096, 4096, 4096}[h.random.IntN(4)]}
	if stored, err := h.live.Database(name); err == nil {
		for number := uint32(1); number <= stored.PageCount() && stored.PageSize() == f.pageSize; number++ {
			f.pages = append(f.pages, make([]byte, f.pageSize))
			if err := stored.ReadPage(number, f.pages[number-1]); err != nil {
				h.Fatal(err)
			}
		}
		_ = stored.Close()
	}
	switch h.random.IntN(12) {
	case 0:
		return nil
	case 1:
		f.resize(h.random, len(f.pages)+changeMax/f.pageSize+1)
	default:
		f.resize(h.random, 1+h.random.IntN(min(len(f.pages), 50)+5))
	}
	f.write(h.random, 3)
	f.changed = nil
	return f
}

// commit returns the records of a change of a key's directory.
func (h *history) commit(key string) (records [][]byte) {
	commit := h.live.NewCommit(testSlot, []byte(key), func(record []byte) error {
		records = append(records, record)
		return nil
	})
	version, err := h.live.DirectoryVersion(testSlot, []byte(key))
	for range 3 {
		id := FileID(1 + h.random.IntN(3))
		_, setErr := commit.Set(id, h.changed(fileName(testSlot, []byte(key), id)))
		err = errors.Join(err, setErr)
	}
	_, setErr := commit.Set(Index, newFile(h.random, 512, 2))
	last, finishErr := commit.Finish(version)
	if err := errors.Join(err, setErr, finishErr); err != nil {
		h.Fatal(err)
	}
	return append(records, last)
}

func (h *history) install(key, from string) {
	if image := imageOrNil(h.T, h.live, from); image != nil {
		h.update(key, h.live.Install(testSlot, []byte(key), bytes.NewReader(image)))
	} else {
		h.update(key, h.live.Install(testSlot, []byte(key), nil))
	}
}

func (h *history) step(key, other string) {
	switch name := named(key, []string{"", "b"}[h.random.IntN(2)]); h.random.IntN(10) {
	case 0:
		h.update(key, each(ValueRecord([]byte(key), [][]byte{nil, {}, []byte(other)}[h.random.IntN(3)])))
	case 1:
		h.update(key, each(AppendRecord([]byte(key), bytes.Repeat([]byte(other), h.random.IntN(400)))))
	case 2:
		h.install(key, other)
	case 3:
		h.update(key, each(h.commit(key)...))
	case 4: // the key is replaced between the making of a commit and its update
		records := h.commit(key)
		h.install(key, other)
		h.update(key, each(records...))
	case 5:
		h.images[key], h.records[key] = imageOrNil(h.T, h.live, key), nil
	default:
		h.update(key, h.live.Records(name, h.changed(name)))
	}
}

func (h *history) checkReplay(key string) {
	scratch, err := OpenScratch(h.TempDir())
	if err != nil {
		h.Fatal(err)
	}
	defer mustClose(h, scratch)
	if h.images[key] != nil {
		mustInstall(h.T, scratch, key, bytes.NewReader(h.images[key]))
	}
	applyRecords(h.T, scratch, h.records[key]...)
	if !bytes.Equal(imageOrNil(h.T, scratch, key), imageOrNil(h.T, h.live, key)) {
		h.Fatalf("the image of %s and its %d records do not give the live image", key, len(h.records[key]))
	}
}

func TestImageAndRecordsOfOneKeyGiveItsLiveImage(t *testing.T) {
	for seed := range uint64(tier.Size(1, 4)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := &history{T: t, random: rand.New(rand.NewPCG(seed, 36)), live: openTest(t), images: map[string][]byte{}, records: map[string][][]byte{}}
			for step := range 200 {
				key := fmt.Sprint("k", h.random.IntN(6))
				if h.step(key, fmt.Sprint("k", h.random.IntN(8))); step%10 == 9 {
					h.checkReplay(key)
				}
			}
		})
	}
}

func TestStampedYieldsNoStaleRecord(t *testing.T) {
	s := openTest(t)
	f := func(records ...[]byte) {
		t.Helper()
		for _, err := range s.Stamped(testSlot, testName.Key, each(records...)) {
			if !errors.Is(err, ErrStale) {
				t.Errorf("the first result is %v, not ErrStale", err)
			}
			break
		}
	}
	before, after := twoStates()
	mustCommit(t, s, before)
	staged, last := commitOf(t, s, after)
	applyRecords(t, s, staged...)
	f(last) // its parts were in another update
	applyRecords(t, s, last)
	f(slices.Concat(staged, [][]byte{last})...)
}

func TestScratchRefusesRecordsWithoutTheirPredecessors(t *testing.T) {
	live, random := openTest(t), rand.New(rand.NewPCG(1, 2))
	large := recordsOf(t, live, newFile(random, 4096, 300))
	applyRecords(t, live, large...)
	for name, record := range map[string][]byte{"parts": large[len(large)-1], "image": recordsOf(t, live, newFile(random, 4096, 1))[0]} {
		scratch, err := OpenScratch("")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := scratch.Apply(testSlot, record); !errors.Is(err, nodesvc.ErrBroken) {
			t.Errorf("without the %s: %v", name, err)
		}
		mustClose(t, scratch)
	}
}
