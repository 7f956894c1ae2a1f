package grpcwire

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/http/upstream"
)

func TestStatusAppend(t *testing.T) {
	f := func(message, want string) {
		t.Helper()
		if got := string(Status{Unavailable, message}.Append(nil)); got != "Grpc-Status: 14\r\nGrpc-Message: "+want+"\r\n" {
			t.Errorf("%.50q is sent as %.100q", message, got)
		}
	}
	f("node n1 is down (owner_down)", "node n1 is down (owner_down)")
	f("100% ü\r\nX: \x7f~", "100%25 %C3%BC%0D%0AX: %7F~")
	f(strings.Repeat("\n", 10_000), strings.Repeat("%0A", messageMax))
}

func message(length int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{1}, uint32(length)), bytes.Repeat([]byte{0xff}, length)...)
}

// pass sends a stream through a holder in pieces. It returns what has passed, and the length of that after each piece.
func pass(h *Holder, stream []byte, size int) (passed []byte, lengths []int) {
	for piece := range slices.Chunk(stream, size) {
		h.Add(piece)
		for next := h.Next(); len(next) > 0; next = h.Next() {
			passed = append(passed, next...)
		}
		lengths = append(lengths, len(passed))
	}
	return passed, lengths
}

// TestHolder checks that exactly the whole messages have passed after each piece, and that a quiet stream takes nothing from the budget.
func TestHolder(t *testing.T) {
	var stream []byte
	ends := []int{0}
	for _, length := range []int{0, 1, 0, 300, heldFree, heldFree + 1, 5 * heldFree, 3 * heldFree, 2} {
		stream = append(stream, message(length)...)
		ends = append(ends, len(stream))
	}
	for _, size := range []int{1, 3, 1000, pieceMax, len(stream)} {
		budget := upstream.NewBudget(5 * heldFree)
		h := NewHolder(budget)
		passed, lengths := pass(&h, stream, size)
		if !bytes.Equal(passed, stream) || budget.Reserved() != 0 || h.scanner.Longest != 5*heldFree || h.scanner.Complete != 9 {
			t.Errorf("in pieces of %d: %d bytes have passed, and %d are reserved; %+v", size, len(passed), budget.Reserved(), h.scanner)
		}
		for i, length := range lengths {
			if later, _ := slices.BinarySearch(ends, (i+1)*size+1); length != ends[later-1] {
				t.Fatalf("after %d pieces of %d, %d bytes have passed", i+1, size, length)
			}
		}
	}
}

// TestHolderLimits checks that a message passes as it arrives if it cannot be held, and that the next one is held again.
func TestHolderLimits(t *testing.T) {
	f := func(limit int64, length int, wantHeld bool) {
		t.Helper()
		budget := upstream.NewBudget(limit)
		h, long := NewHolder(budget), message(length)
		passed, _ := pass(&h, long[:length], pieceMax)
		if isHeld := len(passed) == 0; isHeld != wantHeld || (budget.Reserved() > 0) != wantHeld || !h.IsInFirstMessage() {
			t.Errorf("of %d bytes, %d have passed, and %d are reserved", length, len(passed), budget.Reserved())
		}
		rest, _ := pass(&h, slices.Concat(long[length:], long[:pieceMax]), 2*pieceMax)
		if !bytes.Equal(append(passed, rest...), long) {
			t.Errorf("of %d bytes, %d have passed", length, len(passed)+len(rest))
		}
		h.Add([]byte{0})
		if h.Close(); budget.Reserved() != 0 {
			t.Errorf("%d bytes stay reserved", budget.Reserved())
		}
	}
	f(1<<30, heldMax, true)
	f(1<<30, heldMax+1, false)
	f(1<<20, 1<<20+1, false)
}

// FuzzHolder checks that any bytes pass unchanged, however they are split.
func FuzzHolder(f *testing.F) {
	f.Add(slices.Concat(message(3), message(0), []byte{0, 0xff, 0xff, 0xff, 0xff, 1, 2}), uint8(1))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		h := NewHolder(upstream.NewBudget(1 << 20))
		passed, _ := pass(&h, stream, 1+int(size))
		for h.Flush(); h.IsReady(); {
			passed = append(passed, h.Next()...)
		}
		if !bytes.Equal(passed, stream) {
			t.Errorf("%q has passed as %q", stream, passed)
		}
	})
}
