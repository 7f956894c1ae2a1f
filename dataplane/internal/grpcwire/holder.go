package grpcwire

import (
	"slices"

	"github.com/stead-io/stead/internal/http/upstream"
)

const (
	// heldMax is four times the longest message that clients accept by default.
	// Limit (requests): a gRPC message that a proxy holds back until it is whole. A longer one passes as it arrives.
	heldMax = 16 << 20
	// heldFree is how many bytes are held without the budget.
	heldFree = 64 << 10
	// pieceMax is how many bytes Next returns at a time, and the room for what follows a message in its last piece.
	pieceMax = 16 << 10
)

// Holder holds back each message of a stream until it is whole. So a status can follow whenever the stream breaks: after a part of a
// message, grpc-go would report INTERNAL instead. A message passes as it arrives if it is too long, or if the budget is used up.
type Holder struct {
	budget   *upstream.Budget
	reserved int

	scanner     Scanner
	buffer      []byte
	next, ready int  // buffer[next:ready] may be passed on
	isPassing   bool // the current message is not held back
}

// NewHolder returns a holder, which must be closed.
func NewHolder(budget *upstream.Budget) Holder { return Holder{budget: budget} }

// Add adds the next piece of the stream. Next must have returned nothing since the last call.
func (h *Holder) Add(piece []byte) {
	h.isPassing = h.isPassing || !h.makeRoom()
	if end := h.scanner.Scan(piece); end > 0 {
		h.ready, h.isPassing = len(h.buffer)+end, false
	}
	h.buffer = append(h.buffer, piece...)
	if h.isPassing {
		h.Flush()
	}
}

// makeRoom reports whether the rest of the current message can be held.
func (h *Holder) makeRoom() bool {
	length := int64(len(h.buffer)) + h.scanner.missing() - prefixLength
	if length <= heldFree || h.reserved > 0 {
		return true
	}
	if length > heldMax || !h.budget.Reserve(int(length)) {
		return false
	}
	h.reserved = int(length)
	h.buffer = slices.Grow(h.buffer, int(h.scanner.missing())+pieceMax)
	return true
}

// Flush lets Next return all bytes, even if their last message is incomplete.
func (h *Holder) Flush() { h.ready = len(h.buffer) }

// IsReady reports whether Next has bytes.
func (h *Holder) IsReady() bool { return h.next < h.ready }

// IsInFirstMessage reports whether the first message has begun, and has not ended.
func (h *Holder) IsInFirstMessage() bool { return h.scanner.Complete == 0 && h.scanner.prefix > 0 }

// Next returns the next bytes that may be passed on, or none. They are valid until the next call.
func (h *Holder) Next() []byte {
	if !h.IsReady() {
		h.dropPassed()
		return nil
	}
	piece := h.buffer[h.next:min(h.ready, h.next+pieceMax)]
	h.next += len(piece)
	return piece
}

// dropPassed drops the bytes that were passed on, and the room that a long message has taken.
func (h *Holder) dropPassed() {
	if h.ready == 0 {
		return
	}
	rest := h.buffer[h.ready:]
	h.next, h.ready = 0, 0
	if h.reserved == 0 {
		h.buffer = append(h.buffer[:0], rest...)
		return
	}
	h.Close()
	h.buffer = append([]byte(nil), rest...)
}

// Close returns what the holder has taken from the budget.
func (h *Holder) Close() {
	h.budget.Release(h.reserved)
	h.reserved = 0
}
