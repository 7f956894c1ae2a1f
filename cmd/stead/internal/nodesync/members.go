package nodesync

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/pace"
)

// yieldMax is the longest pause after another writer was faster. It lets that writer finish.
const yieldMax = 200 * time.Millisecond

// ClientMembers are the Members behind a client. Reads are linearizable: a former leader could show nodes that are older than the change.
type ClientMembers struct{ Client *client.Client }

// Cluster implements Members.
func (m ClientMembers) Cluster(ctx context.Context) (api.Cluster, error) {
	return m.Client.Cluster(client.WithConsistency(ctx, "linearizable"))
}

// Nodes implements Members.
func (m ClientMembers) Nodes(ctx context.Context) (api.NodeList, error) {
	return m.Client.Nodes(client.WithConsistency(ctx, "linearizable"))
}

// Apply implements Members. The response has a note only for a new node whose slots depend on an operator.
func (m ClientMembers) Apply(ctx context.Context, step decide.Step, newest api.ChangeID) (changed api.ChangeResponse, err error) {
	ctx = client.WithIfMatch(ctx, newest)
	note := ""
	switch step.Action {
	case decide.Drain:
		changed, err = m.Client.DrainGone(ctx, step.Node)
	case decide.Undrain:
		changed, err = m.Client.Undrain(ctx, step.Node)
	case decide.Remove:
		changed, err = m.Client.Remove(ctx, step.Node, false)
	default:
		var registered api.RegisterResponse
		registered, err = m.Client.Register(ctx, step.Registration)
		changed.Change = registered.Change
		if step.Action == decide.Add && registered.Node.OnDown == api.OnDownWait {
			note = registered.Note
		}
	}
	if api.CodeOf(err) == api.CodePrecondition {
		_ = pace.Sleep(ctx, rand.N(yieldMax)) // the next request notices the end of ctx
	}
	return api.ChangeResponse{Change: changed.Change, Note: note}, err
}
