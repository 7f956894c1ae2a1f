// Package ring implements Stead's consistent hashing: it maps keys to slots and slots to nodes:
//
//	view, err := ring.DecodeView(raw) // the body of GET /v1/ring
//	if err != nil {
//		return err
//	}
//	slot, epoch, primary, ok := view.Locate([]byte("acme"))
//
// The highest k bits of a key's hash are its slot, so a ring has 2^k slots. A [Table] lists the nodes of each slot; this is
// the third partitioning strategy in DeCandia et al., "Dynamo" (SOSP 2007), section 6.2. A lookup is a shift and an array
// access.
//
// [Assign] decides which nodes should hold which slots, and moves as few slots as possible. The package also has the binary
// and JSON forms of the ring, and the difference between two versions. It opens no files or sockets, starts no goroutines
// and uses neither a clock nor randomness. The decoding functions return an error for every ring that is incomplete or
// inconsistent.
package ring
