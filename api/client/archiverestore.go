package client

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/stead-io/stead/api"
)

// archiveHistoryTimeout is how long a member may need for a page of a key's history.
const archiveHistoryTimeout = 2 * time.Minute

// ArchiveHistory returns a page of the changes that the archive has of a key. The key may be deleted.
func (c *Client) ArchiveHistory(ctx context.Context, key []byte, query api.ArchiveHistoryQuery) (api.ArchiveHistory, error) {
	values := query.Values()
	values.Set("key_hex", hex.EncodeToString(key))
	return call[api.ArchiveHistory](ctx, c, get("read the key's history", "/v1/archive/history", values).slow(archiveHistoryTimeout))
}

// PlanRestore says what the restore of some keys would do, however long that takes. It changes nothing. progress may be nil.
func (c *Client) PlanRestore(ctx context.Context, asked api.RestoreRequest, progress func(api.KeyProgress)) ([]api.RestorePlan, error) {
	req := post("plan the restore", "/v1/archive/plans", asked)
	req.once = true
	planned, err := callWithProgress[api.RestorePlans](ctx, c, req, progress)
	return planned.Plans, err
}

// RestoreKey applies a plan. progress and errors are as for CopyKey. A second call with the same plan never undoes what was written after
// the first one took effect.
func (c *Client) RestoreKey(ctx context.Context, planned api.Restore, progress func(api.KeyProgress)) (api.Restored, error) {
	return callWithProgress[api.Restored](ctx, c, post("restore the key", "/v1/archive/restore", planned), progress)
}

// PlanRestoreJob says what a job with a Restore would do, however long that takes. It changes nothing. progress counts slots, and may be nil.
func (c *Client) PlanRestoreJob(ctx context.Context, job api.NewJob, progress func(api.KeyProgress)) (api.JobPlan, error) {
	req := post("plan the restore", "/v1/archive/job-plan", job)
	req.once = true
	return callWithProgress[api.JobPlan](ctx, c, req, progress)
}
