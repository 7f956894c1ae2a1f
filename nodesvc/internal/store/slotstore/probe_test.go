package slotstore

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Each probe costs the disk a page. The node's canary takes 8 kB/s of the 10 that an idle node may write.
func TestBudgetOfProbes(t *testing.T) {
	const callsPerMinute = 240
	s := mustOpen(t, vfs.NewMem())
	f := func(when string, calls, want int) {
		t.Helper()
		writes := 0
		for range calls {
			before := s.db.pebble.Metrics().WAL.BytesIn
			if err := s.ProbeSparingly(t.Context()); err != nil {
				t.Fatal(err)
			}
			if s.db.pebble.Metrics().WAL.BytesIn != before {
				writes++
			}
		}
		if writes != want {
			t.Errorf("%s: %d of %d calls have written, want %d", when, writes, calls, want)
		}
	}
	f("after the start", 24, 3)
	f("in an idle minute", callsPerMinute, 1)
	mustPut(t, s, 7, "a", nil)
	f("after a write", 24, 3)
	f("later", 10, 0)
	for range busyWrites {
		mustPut(t, s, 7, "a", nil)
	}
	f("after many writes", 1, 1)

	s.Set(errors.New("a compaction has failed"))
	if err := s.ProbeSparingly(t.Context()); !errors.Is(err, replication.ErrBroken) {
		t.Errorf("an idle store has failed, and its probe returns %v", err)
	}
	if err := errors.Join(s.Close(), s.CloseFailed()); err != nil {
		t.Error(err)
	}
}
