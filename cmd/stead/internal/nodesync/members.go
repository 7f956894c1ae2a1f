package nodesync

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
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

// Send implements Members.
func (m ClientMembers) Send(ctx context.Context, reading api.SourceReading, newest api.ChangeID) (api.SourceResult, error) {
	result, err := m.Client.SendReading(client.WithIfMatch(ctx, newest), reading)
	return result, yieldAfter(ctx, err)
}

// yieldAfter returns an error, after a pause if another writer was faster.
func yieldAfter(ctx context.Context, err error) error {
	if api.CodeOf(err) == api.CodePrecondition {
		_ = pace.Sleep(ctx, rand.N(yieldMax)) // the next request notices the end of ctx
	}
	return err
}
