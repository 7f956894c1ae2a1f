package client

import (
	"context"
	"net/http"
)

// CheckCommit has the leader commit a log entry that changes nothing. It tries each member once.
func (c *Client) CheckCommit(ctx context.Context) error {
	_, err := call[struct{}](ctx, c, request{
		aim: "commit a log entry", method: http.MethodPost, path: "/v1/leader/check",
		body: struct{}{}, timeout: callTimeout, once: true,
	})
	return err
}
