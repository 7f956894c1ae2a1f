package hooks

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// Keeper is the gate's keeper for a service with hooks. The service keeps its state itself, so there is nothing to replicate. The
// keeper only confirms that the slot is still on this node. Requests of the same key run concurrently.
type Keeper struct{ Node *node.Node }

// Options implements gate.Keeper.
func (Keeper) Options() gate.Options { return gate.Options{} }

// Begin implements gate.Keeper.
func (k Keeper) Begin(r *gate.Request) (gate.Visit, error) {
	if r.Key == nil {
		return nil, nil
	}
	return &visit{node: k.Node, request: r}, nil
}

// visit implements gate.Visit.
type visit struct {
	node    *node.Node
	request *gate.Request
	lasting context.Context // of the hold; does not end with the request
}

func (v *visit) Enter(held context.Context) error {
	v.lasting = context.WithoutCancel(held)
	return nil
}

func (v *visit) Settle([]byte) error {
	err := v.node.Read(v.lasting, v.request.Key, func() error { return nil })
	if err != nil && !v.request.IsSafe() {
		return api.NewProblem(api.CodeOutcomeUnknown, "the node lost the slot while the service handled the request: %v", err)
	}
	return err
}

func (*visit) Head(int, http.Header) int { return 0 }
func (*visit) Replicated() bool          { return true }
func (*visit) Undone() <-chan struct{}   { return nil }
func (*visit) LastWrite() time.Time      { return time.Time{} }
func (*visit) Leave(gate.Outcome)        {}
