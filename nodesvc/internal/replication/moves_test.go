package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// Nodes report how many bytes they have yet to copy, not only slots: a few slots may have most of the state.
func TestMovesCountBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 3)[0]
		const large, small, overhead = 200_000, 1000, 1000
		for slot, size := range map[api.Slot]int{7: large, 8: small, 9: large} {
			tc.want(slot, "n1", "n3")
			n1.put(t, slot, "a", strings.Repeat("x", size))
		}
		if moves := n1.Moves(); moves.BytesLeft != 0 {
			t.Errorf("without a move: %+v", moves)
		}
		release := tc.delayBulk()
		defer release()
		tc.want(7, "n1", "n2")
		tc.want(8, "n1", "n2")
		wait.For(t, "both slots to be counted", func() bool { moves := n1.Moves(); return moves.Running+moves.Waiting == 2 })
		moves := n1.Moves()
		if moves.BytesLeft < large+small || moves.BytesLeft > large+small+2*overhead {
			t.Errorf("before they are copied: %+v", moves)
		}
		release()
		for _, slot := range []api.Slot{7, 8} {
			tc.await(slot, "n2 to join", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		}
		if after := n1.Moves(); after.BytesLeft != 0 || after.BytesDone-moves.BytesDone < large+small {
			t.Errorf("after the moves: %+v, before: %+v", after, moves)
		}
	})
}

// A report asks only some slots for their size, because it must not delay the beat.
func TestMovesOfManySlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		var copies []copyLeft
		for number := range api.Slot(1 << testBits) {
			tc.want(number, "n1")
			n1.put(t, number, "a", strings.Repeat("x", 1000))
			for range 4 { // as if there were more slots than sizesMax
				copies = append(copies, copyLeft{slot: n1.slots.get(number), replicas: 1})
			}
		}
		var sizes slotSizes
		all := uint64(len(copies)) * 1000
		if left := sizes.left(copies, time.Now()); left < all || left > all*11/10 {
			t.Errorf("%d bytes are left, want about %d", left, all)
		}
	})
}

// Once records are trimmed, a slot is as large as its last snapshot, until it is dropped.
func TestSizeOfTrimmedSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 2)[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", strings.Repeat("x", 10_000))
		s := n1.slots.get(7)
		if _, err := s.applier.save(); err != nil {
			t.Fatal(err)
		}
		if size := n1.states.size(7); size < 10_000 || size > 11_000 {
			t.Errorf("after a snapshot of 10,000 bytes: %d", size)
		}
		if err := n1.states.drop(7); err != nil || n1.states.size(7) != 0 {
			t.Errorf("after it was dropped: %d, %v", n1.states.size(7), err)
		}
	})
}
