package upstream

import (
	"math/bits"
	"sync"
)

// longBuffers keeps the buffers of long bodies between requests, because clearing and collecting a new one costs more than forwarding its
// bytes. Pool i has those of 2<<i times ShortBodyMax, up to ReplayMax. A buffer has the bytes of its last request beyond its length.
var longBuffers [4]sync.Pool

// capacityFor returns the capacity of a buffer for more than ShortBodyMax bytes: the next power of two.
func capacityFor(size int) int { return 1 << bits.Len(uint(size-1)) }

func poolOf(capacity int) *sync.Pool { return &longBuffers[bits.Len(uint(capacity/ShortBodyMax))-2] }

// newBuffer returns an empty buffer. Above ShortBodyMax, the capacity must be from capacityFor.
func newBuffer(capacity int) []byte {
	if capacity > ShortBodyMax {
		if kept, isKept := poolOf(capacity).Get().(*[]byte); isKept {
			return *kept
		}
	}
	return make([]byte, 0, capacity)
}

// freeBuffer lets another body use a long buffer. Nothing may read or write it afterwards.
func freeBuffer(buffer []byte) {
	if cap(buffer) > ShortBodyMax {
		poolOf(cap(buffer)).Put(new(buffer[:0]))
	}
}
