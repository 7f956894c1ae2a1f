package client

import (
	"cmp"
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
)

// Plan returns what a set of changes would do to the ring. With Apply it also makes them.
func (c *Client) Plan(ctx context.Context, req api.PlanRequest) (api.RingPlan, error) {
	aim := "plan the ring"
	if req.Apply {
		aim = "apply the plan"
	}
	return call[api.RingPlan](ctx, c, post(aim, "/v1/ring/plan", req))
}

// Rollback returns the slots to the nodes that they had earlier. With DryRun it only returns what that would do.
func (c *Client) Rollback(ctx context.Context, req api.RollbackRequest) (api.RingPlan, error) {
	point := cmp.Or(string(req.At), fmt.Sprint("change ", req.Change))
	return call[api.RingPlan](ctx, c, post("roll back to "+point, "/v1/ring/rollback", req))
}

// SetMaintenance starts a node's maintenance: for the duration, its slots stay assigned to it even if it is down. 0 ends
// the maintenance.
func (c *Client) SetMaintenance(ctx context.Context, id api.NodeID, duration api.Duration) (api.ChangeResponse, error) {
	req := post(fmt.Sprintf("set the maintenance of node %s", id), nodePath(id)+"/maintenance", api.MaintenanceRequest{For: &duration})
	return call[api.ChangeResponse](ctx, c, req)
}
