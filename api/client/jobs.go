package client

import (
	"context"
	"fmt"
	"net/url"

	"github.com/stead-io/stead/api"
)

func jobPath(id api.JobID) string { return fmt.Sprintf("/v1/jobs/%d", id) }

// CreateJob has the cluster send a request to each key. A job with a list waits for AddJobKeys and ResumeJob.
func (c *Client) CreateJob(ctx context.Context, job api.NewJob) (api.Job, error) {
	return call[api.Job](ctx, c, post("create the job", "/v1/jobs", job))
}

// AddJobKeys sends a part of the list of a job that is preparing. It is fastest if the keys are in few slots.
func (c *Client) AddJobKeys(ctx context.Context, id api.JobID, keys api.JobKeys) (api.JobKeysAdded, error) {
	return call[api.JobKeysAdded](ctx, c, post(fmt.Sprintf("add keys to job %d", id), jobPath(id)+"/keys", keys))
}

// Jobs returns the jobs that the cluster remembers.
func (c *Client) Jobs(ctx context.Context) (api.Jobs, error) {
	return call[api.Jobs](ctx, c, get("list the jobs", "/v1/jobs", nil))
}

// Job returns a job.
func (c *Client) Job(ctx context.Context, id api.JobID) (api.Job, error) {
	return call[api.Job](ctx, c, get(fmt.Sprintf("get job %d", id), jobPath(id), nil))
}

// JobFailures returns a part of the list of a job's failed keys. after is empty, or Next of the previous part.
func (c *Client) JobFailures(ctx context.Context, id api.JobID, after string) (api.JobFailures, error) {
	query := url.Values{}
	if after != "" {
		query.Set("after", after)
	}
	return call[api.JobFailures](ctx, c, get(fmt.Sprintf("list the failed keys of job %d", id), jobPath(id)+"/failures", query))
}

// PauseJob stops a job until it is resumed. Requests may be in progress while the job is Active.
func (c *Client) PauseJob(ctx context.Context, id api.JobID) (api.Job, error) {
	return c.changeJob(ctx, id, "pause", struct{}{})
}

// ResumeJob continues a job that is paused, or starts one that is preparing.
func (c *Client) ResumeJob(ctx context.Context, id api.JobID, options api.JobOptions) (api.Job, error) {
	return c.changeJob(ctx, id, "resume", options)
}

// RetryJob sends the request again to the failed keys of a job that has failed or is paused. A paused job also continues with its other keys.
func (c *Client) RetryJob(ctx context.Context, id api.JobID, options api.JobOptions) (api.Job, error) {
	return c.changeJob(ctx, id, "retry", options)
}

// CancelJob ends a job. Requests may be in progress while the job is Active.
func (c *Client) CancelJob(ctx context.Context, id api.JobID) (api.Job, error) {
	return c.changeJob(ctx, id, "cancel", struct{}{})
}

func (c *Client) changeJob(ctx context.Context, id api.JobID, verb string, body any) (api.Job, error) {
	return call[api.Job](ctx, c, post(fmt.Sprintf("%s job %d", verb, id), jobPath(id)+"/"+verb, body))
}
