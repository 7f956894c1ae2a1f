package client

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
)

// ReportSuspects reports the keys that were in progress when a node's service failed. It returns when the nodes know the result.
func (c *Client) ReportSuspects(ctx context.Context, id api.NodeID, report api.SuspectReport) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post(fmt.Sprintf("report the suspects of node %s", id), nodePath(id)+"/suspects", report))
}

// Restrictions returns the keys that are suspended or suspects.
func (c *Client) Restrictions(ctx context.Context) (api.Restrictions, error) {
	return call[api.Restrictions](ctx, c, get("list the suspended keys", "/v1/keys/suspended", nil))
}

// ResumeKeys lets keys run again that are suspended or suspects. It returns when the nodes know that; otherwise the note says so.
func (c *Client) ResumeKeys(ctx context.Context, resume api.KeyResume) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("resume keys", "/v1/keys/resume", resume))
}
