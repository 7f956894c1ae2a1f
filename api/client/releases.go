package client

import (
	"context"

	"github.com/stead-io/stead/api"
)

// Programs returns the programs and their releases, without the values of variables.
func (c *Client) Programs(ctx context.Context) (api.ProgramList, error) {
	return call[api.ProgramList](ctx, c, get("list the programs", "/v1/programs", nil))
}

// StageRelease adds a release that no key gets yet. It replaces the program's staged one.
func (c *Client) StageRelease(ctx context.Context, release api.NewRelease) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("add the release", "/v1/programs/releases", release))
}

// ChangeRelease changes which keys get a release. Nodes learn of it with their next beats.
func (c *Client) ChangeRelease(ctx context.Context, change api.ReleaseChange) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post(string(change.Do)+" the release", "/v1/programs/rollout", change))
}

// ReportRelease sends a node's report. From then on, the cluster refuses nodes that take no releases.
func (c *Client) ReportRelease(ctx context.Context, id api.NodeID, report api.ReleaseReport) error {
	_, err := call[api.ChangeResponse](ctx, c, post("report on releases", nodePath(id)+"/releases", report))
	return err
}
