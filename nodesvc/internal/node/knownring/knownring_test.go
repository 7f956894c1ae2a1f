package knownring

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestRingsAfterARestore are decided only from the version on that has the node's report.
func TestRingsAfterARestore(t *testing.T) {
	r := NewHolder("n1")
	advance := func(generation, number uint64) {
		r.advance(&ring.View{Table: &ring.Table{Version: api.Version{Generation: generation, Number: number}}})
	}
	want := func(when string, isDecided bool) {
		t.Helper()
		if r.Current.Load().IsDecided() != isDecided {
			t.Errorf("%s: decided is not %t", when, isDecided)
		}
	}
	advance(1, 7)
	want("before the restore", true)
	advance(2, 1)
	want("before the report", false)
	r.MarkReported(2, true)
	want("before the next heartbeat", false)
	r.NoteLeaderVersion(api.Version{Generation: 2, Number: 2})
	want("before the ring of that heartbeat", false)
	advance(2, 2)
	r.NoteLeaderVersion(api.Version{Generation: 2, Number: 3})
	want("afterwards", true)

	r.MarkReported(3, true)
	advance(3, 1)
	want("if the report is sent before the first ring arrives", false)
}
