package keylist

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
)

// Pages of any size, joined by their cursors, are the sorted list.
func TestPagesAreTheSortedList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var all []Entry
	for _, i := range random.Perm(200) {
		all = append(all, Entry{Key: fmt.Appendf(nil, "\xff%d", i), Bytes: random.Int64N(9), Written: random.Int64N(9), Requests: random.Int64N(9), Slot: api.Slot(i % 7)})
	}
	for _, order := range api.KeyOrders {
		want := slices.SortedFunc(slices.Values(all), func(a, b Entry) int { return a.Position(order).compare(b.Position(order)) })
		for _, limit := range []int{1, 7, 200, 201} {
			var got []Entry
			for after := (*Position)(nil); len(got) < len(all); {
				first, reused := NewFirst(order, after, limit), []byte{}
				for _, e := range all {
					reused = append(reused[:0], e.Key...)
					e.Key = reused
					first.Add(e)
				}
				got = append(got, first.Entries()...)
				cursor, ok := ParseCursor(Cursor{Order: order, Position: got[len(got)-1].Position(order)}.String())
				if !ok || first.Len() == 0 {
					t.Fatalf("by %s, %d at a time: the list ends after %d keys", order, limit, len(got))
				}
				after = &cursor.Position
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("by %s, %d at a time: got %v, want %v", order, limit, got, want)
			}
		}
	}
}

func TestOrders(t *testing.T) {
	f := func(order api.KeyOrder, want string) {
		t.Helper()
		first, got := NewFirst(order, nil, 3), ""
		first.Add(Entry{Key: []byte("c"), Bytes: 2, Requests: 1, Written: 1, Slot: 1})
		first.Add(Entry{Key: []byte("b"), Bytes: 2, Requests: 3, Slot: 3})
		first.Add(Entry{Key: []byte("a"), Bytes: 1, Requests: 2, Written: 2, Slot: 2})
		for _, e := range first.Entries() {
			got += string(e.Key)
		}
		if got != want {
			t.Errorf("by %s: got %s, want %s", order, got, want)
		}
	}
	f(api.KeysByBytes, "bca")
	f(api.KeysByRequests, "bac")
	f(api.KeysByWritten, "acb")
	f(api.KeysByKey, "abc")
	f(api.KeysBySlot, "cab")
}
