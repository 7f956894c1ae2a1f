package perkey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestRecentOutputFollows(t *testing.T) {
	o, key := &recentOutput{bySlot: make(map[api.Slot]map[string]*recent)}, []byte("acme")
	f := func(after string, limit int, wantFirst string, wantCount int, wantDropped int64) string {
		t.Helper()
		log := o.since(1, key, after, limit)
		if len(log.Lines) != wantCount || wantCount > 0 && log.Lines[0].Text != wantFirst || log.Dropped != wantDropped {
			t.Fatalf("after %q: got %d lines, %d dropped; want %d from %q, %d dropped", after, len(log.Lines), log.Dropped, wantCount, wantFirst, wantDropped)
		}
		return log.Next
	}
	add := func(from, to int) {
		for i := from; i < to; i++ {
			o.addLine(1, key, fmt.Sprint(i))
		}
	}
	next := f("", 10, "", 0, 0)
	add(0, 3)
	f("", 2, "1", 2, 0)
	next = f(f(next, 10, "0", 3, 0), 10, "", 0, 0)
	add(3, 1103)
	next = f(next, api.KeyLogLinesMax, "103", api.KeyLogLinesMax, 100)
	o.forget(1, key)
	f("", 10, "", 0, 0)
	add(0, 1)
	f(next, 10, "0", 1, 0)
}

func TestRecentOutputIsBounded(t *testing.T) {
	o, line := &recentOutput{bySlot: make(map[api.Slot]map[string]*recent)}, strings.Repeat("x", lineMax)
	const keys = 2 * recentMax / recentOfKeyMax
	for i := range keys * 100 {
		o.addLine(1, fmt.Append(nil, i/100), line)
	}
	oldest, newest := o.since(1, []byte("0"), "", 100), o.since(1, fmt.Append(nil, keys-1), "", 100)
	if o.bytes > recentMax || len(oldest.Lines) != 0 || len(newest.Lines) != recentOfKeyMax/(lineMax+lineCost) {
		t.Errorf("it has %d bytes, %d lines of the oldest key, and %d of the newest", o.bytes, len(oldest.Lines), len(newest.Lines))
	}
	if o.forget(1, nil); o.bytes != 0 || o.byUse.Len() != 0 {
		t.Errorf("%d bytes of %d keys are left", o.bytes, o.byUse.Len())
	}
}
