package nodesvc

import (
	"context"
	"iter"
)

// Update changes the state of a key.
//
// It locks the key and calls propose, which looks at the state and returns a record of the change. Update returns
// when the record is on the disks of all in-sync replicas and has been applied on this node; the result is that of
// Service.Apply. Because the key is locked, a compare-and-set is an if in propose.
//
// If propose returns a nil record or an error, nothing changes. Update then returns that error, once it is certain
// that the state which propose saw was current.
//
// Any other failure is returned as an *api.Problem; WriteError turns it into a response. If the problem is retryable,
// nothing was appended to the log. After outcome_unknown, the record may or may not be applied later. When ctx ends
// Update returns, but a record that is already being replicated is still applied, and the key stays locked until
// then.
//
// propose must not call Update. It may be called again if the slot moves to another node and back.
func (n *Node) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	return n.node.Update(ctx, key, propose)
}

// UpdateParts changes the state of a key by several records, for a change that is larger than a record can be (16 MiB). It locks the
// key and takes the records one after another, while earlier ones are being replicated. It returns when all are applied, or with the
// first error: one of records, of Service.Apply, or an *api.Problem as for Update. The records before the error are applied. So the
// service puts them aside, and lets them take effect with the last one.
func (n *Node) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error {
	return n.node.UpdateParts(ctx, key, records)
}

// Read calls read, which looks at the state of a key, and then waits until all in-sync replicas have confirmed that
// this node is still the primary. What read saw was therefore current at some moment since the call. Do not pass any
// of it on before Read has returned without an error.
//
// Requests with the header Stead-Read: local do not wait for the confirmation, and may see an outdated state.
func (n *Node) Read(ctx context.Context, key []byte, read func() error) error {
	return n.node.Read(ctx, key, read)
}
