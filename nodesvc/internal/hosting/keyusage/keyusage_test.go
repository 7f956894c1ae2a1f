package keyusage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

func TestDays(t *testing.T) {
	now := time.Date(2027, 3, 4, 23, 0, 0, 0, time.FixedZone("", -2*60*60)) // the 5th in UTC
	first := dayOf(now) - 4
	used := func(d day, count, stored int64) row {
		return row{day: first + d, stored: stored, used: [counters]int64{requests: count}}
	}
	size := func(d day, stored int64) row { return row{day: first + d, stored: stored, isFound: true} }
	f := func(r rows, want string) {
		t.Helper()
		for _, r := range []rows{r, sum(encode(r.newest()))} {
			if u, _ := r.report(first, first+5, now); fmt.Sprint(u.Requests, u.StoredBytes) != want {
				t.Errorf("got %v %v, want %s", u.Requests, u.StoredBytes, want)
			}
		}
	}
	of := func(all ...row) rows { return sum(encode(all)) }
	f(of(used(1, 2, 7), used(1, 3, 8), used(3, 1, 0)), "[0 5 0 1 0 0] [0 8 8 0 0 0]")
	f(of(used(-900, 2, 7)), "[0 0 0 0 0 0] [7 7 7 7 7 0]")             // a long sleep
	f(of(size(1, 7), used(3, 1, 9)), "[0 0 0 1 0 0] [0 7 7 9 9 0]")    // a key from before level 13
	f(of(used(2, 1, 7), size(0, 9)), "[0 0 1 0 0 0] [0 0 9 9 9 0]")    // an old state changes no earlier day
	f(of(used(5, 1, 7), used(4, 2, 7)), "[0 0 0 0 2 1] [0 0 0 0 7 7]") // clocks that differ
	f(of(used(2, 5, 7)).atLeast(of(used(1, 1, 3), used(2, 2, 3))), "[0 1 5 0 0 0] [0 3 7 7 7 0]")
	if _, hasUsed := of(used(-900, 2, 7)).report(first-900, first-800, now); hasUsed || firstKept(now) != dayOf(time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)) {
		t.Error("usage does not expire after 13 months")
	}
}

// testNode applies records to a store, and counts them.
type testNode struct {
	store   *keystate.Store
	records int
}

func (*testNode) Level() int                                                      { return api.TallyLevel - 1 }
func (*testNode) IsRegistered() bool                                              { return true }
func (*testNode) Owns(api.Slot) bool                                              { return true }
func (*testNode) ReadSlot(_ context.Context, _ api.Slot, read func() error) error { return read() }

func (*testNode) WouldWriteAlone(api.Slot) bool               { return false }
func (*testNode) TryDelayHandover([]byte) (annex.Delay, bool) { return nil, false }

func (n *testNode) UpdateAnnex(_ context.Context, slot api.Slot, _ []byte, records iter.Seq2[[]byte, error]) error {
	for record, err := range records {
		if n.records++; err == nil {
			_, err = n.store.Apply(slot, record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestBook(t *testing.T) {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	n, now, long, gone := &testNode{store: store}, time.Now(), bytes.Repeat([]byte("k"), api.KeyLengthMax), []byte("gone")
	b := NewBook(n, store)
	_, _ = store.Apply(1, keystate.ValueRecord(long, []byte("state")))
	if b.Meter(t.Context(), 1, long).Close(); n.records > 0 {
		t.Error("a key that has used nothing has caused a write")
	}
	for range 300 { // the annex is folded
		m := b.Meter(t.Context(), 1, long)
		m.Watch(func() time.Duration { return time.Second })
		m.Count(1, 2, 3)
		m.Close()
	}
	m := b.Meter(t.Context(), 1, gone)
	m.readAt = now.AddDate(-2, 0, 0)
	m.Count(1, 0, 0)
	m.Close()

	keys, expired, err := b.report(1, keylist.UsageQuery{From: now, To: now.AddDate(0, 0, 1)}, now)
	data, _ := b.Read(1, long)
	var total [counters]int64
	for _, r := range sum(data) {
		for counter, used := range r.used {
			total[counter] += used
		}
	}
	if total[awakeMillis] = 0; err != nil || len(keys) != 1 || !bytes.Contains(keys[0], long) || total != [counters]int64{300, 600, 900, 0, 300_000} {
		t.Errorf("got %v in %s, %v", total, keys, err)
	}
	b.expire(t.Context(), 1, expired)
	if _, err := store.Value(1, annexkey.Usage.Of(gone)); err == nil || len(expired) != 1 {
		t.Errorf("expired usage is left: %q", expired)
	}
}

// TestWrongClock: a node whose clock is years ahead deletes no usage, and makes no report that lacks it.
func TestWrongClock(t *testing.T) {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	b, truth := NewBook(&testNode{store: store}, store), time.Now().AddDate(-2, 0, 0)
	m := b.Meter(t.Context(), 1, []byte("gone"))
	m.readAt = truth
	m.Count(1, 0, 0)
	m.Close()
	query := keylist.UsageQuery{Slots: []api.Slot{1}, From: truth, To: truth, Now: truth}
	if _, expired, err := b.report(1, query, time.Now()); err != nil || len(expired) > 0 {
		t.Errorf("%q has expired: %v", expired, err)
	}
	body, _ := json.Marshal(query)
	if err := b.ServeReport(httptest.NewRecorder(), httptest.NewRequest("POST", "/", bytes.NewReader(body))); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("the report has ended with %v", err)
	}
	var all []row
	for ago := range day(1000) {
		all = append(all, row{day: dayOf(truth) - ago})
	}
	if kept := sum(b.Fold(encode(all))); len(kept) > 500 || len(kept) == 0 || kept[0].day >= firstKept(truth) {
		t.Errorf("a fold has kept %d days", len(kept))
	}
}

func TestBatchesAreDueTogether(t *testing.T) {
	f := func(second, want int64) {
		t.Helper()
		if got := nextBatch(time.Unix(second, 0)).Unix(); got != want {
			t.Errorf("after second %d, a batch is due at %d, want %d", second, got, want)
		}
	}
	f(15, 60)
	f(30, 60)
	f(44, 60)
	f(45, 90)
	f(61, 90)
}
