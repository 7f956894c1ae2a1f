package replication

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// fixedSizer is a service that says which size its slots have.
type fixedSizer struct {
	*mapService
	size atomic.Uint64
}

func (s *fixedSizer) Size(api.Slot) uint64 { return s.size.Load() }

// The log of a slot without new records is trimmed if the slot's state is smaller.
func TestQuietLogIsTrimmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		tc.logBytes, tc.sizer = LogBytesDefault, new(fixedSizer)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		tc.sizer.size.Store(LogBytesDefault)
		for range 4 {
			n1.put(t, 7, "a", strings.Repeat("x", quietBytes>>testBits/2))
		}
		f := func(after time.Duration, trimmed bool) {
			t.Helper()
			// An update returns before the worker that has applied it tells the trimmer.
			wait.For(t, "the workers", func() bool { return !n1.slots.get(7).isBeingProcessed() })
			if err := n1.trimmer.run(time.Now().Add(after)); err != nil {
				t.Fatal(err)
			}
			if size := n1.log.Size(7); (size < quietBytes>>testBits) != trimmed {
				t.Errorf("after %v without records the log has %d bytes", after, size)
			}
		}
		f(quietAfter/2, false)
		f(2*quietAfter, false)
		n1.put(t, 7, "a", "x")
		tc.sizer.size.Store(0)
		f(quietAfter/2, false)
		f(4*quietAfter, true)
	})
}
