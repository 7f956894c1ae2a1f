// Package heapfloor makes the garbage collector run less often: with the small heap of a server it would run many times per second.
package heapfloor

const (
	size = 32 << 20
	// Go writes zeros to a whole allocation if any of its pages was used before. Of many pieces, that happens only to the first few.
	pieceSize = 256 << 10
)

// New returns memory that the caller keeps alive. It counts as heap, but is not resident, because nothing writes to it.
func New() [][]byte {
	pieces := make([][]byte, size/pieceSize)
	for i := range pieces {
		pieces[i] = make([]byte, pieceSize)
	}
	return pieces
}
