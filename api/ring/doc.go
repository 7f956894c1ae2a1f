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
//
// A full ring is one frame with the settings and the table, because a proxy that starts without a control plane needs the key rules and the
// hash key as much as the table. The table has its own digest, so a proxy can check the result of a delta.
//
// Assign solves a minimum-cost flow over the nodes. Moving only the replicas above each node's share can fail, because the receiver may
// have those slots already. A node without a zone is its own zone. If such nodes shared a zone, a node whose zone was forgotten would get
// too many replicas.
//
// Many assignments move equally few replicas. Among these, a local search looks for one in which the slots of each primary have their first
// followers on all other nodes, by weight. Chance alone would do that only for rings with hundreds of slots on each node.
package ring
