package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

const (
	snapshotTimeout = 5 * time.Minute  // to receive or send a snapshot
	reportTimeout   = 10 * time.Second // one attempt to send a report
	problemSizeMax  = 64 << 10         // bytes of a response that is not a snapshot
)

// Snapshot returns a snapshot of the control plane's state: that of Config.Service, or without one that of all services. The caller must
// close it. If reading it fails, the snapshot is incomplete.
func (c *Client) Snapshot(ctx context.Context) (io.ReadCloser, error) { return c.snapshot(ctx, nil) }

// ServiceSnapshot is like Snapshot, but always has only one service.
func (c *Client) ServiceSnapshot(ctx context.Context) (io.ReadCloser, error) {
	return c.snapshot(ctx, url.Values{"scope": {"service"}})
}

func (c *Client) snapshot(ctx context.Context, query url.Values) (io.ReadCloser, error) {
	req := get("save a snapshot", "/v1/snapshot", query)
	req.accept = api.TypeSnapshot
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	response, err := c.stream(ctx, req, nil)
	if err != nil {
		cancel()
		return nil, wrap(req.aim, err)
	}
	return &cancelOnClose{response.Body, cancel}, nil
}

// cancelOnClose is a response body that cancels its request when it is closed.
type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b *cancelOnClose) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// Restore replaces the state of the control plane with a snapshot of size bytes. With force, the snapshot can be from
// another cluster. Restore does not try another member after one may have begun to restore.
func (c *Client) Restore(ctx context.Context, snapshot io.ReadSeeker, size int64, force bool) (api.ChangeResponse, error) {
	var query url.Values
	if force {
		query = url.Values{"force": {"other-cluster"}}
	}
	return c.putSnapshot(ctx, snapshot, size, query)
}

// Rebuild gives the cluster the settings and the history in the snapshot of a lost one, so that its backups can be restored. The
// cluster has no nodes afterwards. Those without data register again, and the others stop: make sure first that all are empty.
func (c *Client) Rebuild(ctx context.Context, snapshot io.ReadSeeker, size int64) (api.ChangeResponse, error) {
	return c.putSnapshot(ctx, snapshot, size, url.Values{"force": {"new-cluster"}})
}

func (c *Client) putSnapshot(ctx context.Context, snapshot io.ReadSeeker, size int64, query url.Values) (api.ChangeResponse, error) {
	req := request{aim: "restore the snapshot", method: http.MethodPut, path: "/v1/snapshot", query: query}
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	response, err := c.stream(ctx, req, func(sent *http.Request) error {
		if _, err := snapshot.Seek(0, io.SeekStart); err != nil {
			return err
		}
		sent.Body, sent.ContentLength = io.NopCloser(snapshot), size
		sent.Header.Set("Content-Type", api.TypeSnapshot)
		return nil
	})
	if err != nil {
		return api.ChangeResponse{}, wrap(req.aim, err)
	}
	got, err := c.readSmall(response)
	if err != nil {
		return api.ChangeResponse{}, wrap(req.aim, err)
	}
	var changed api.ChangeResponse
	return changed, wrap(req.aim, got.json(&changed))
}

// stream sends a request to one member after another, in rounds, until one accepts it. fill, if not nil, adds the body. The
// caller must close the response's body.
func (c *Client) stream(ctx context.Context, req request, fill func(*http.Request) error) (*http.Response, error) {
	retrying, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for round := 0; ; round++ {
		response, refused, err := c.streamRound(ctx, req, fill)
		if response != nil || err != nil {
			return response, err
		}
		if c.failFast && refused.allRefused() || wait(retrying, callBackoff.after(round)) != nil {
			return nil, refused.sum()
		}
	}
}

// streamErrors collects the errors of members that did not receive a request or knew no leader.
type streamErrors struct {
	failures []error
	unsent   int // number of members that could not be connected to
}

func (r streamErrors) allRefused() bool { return r.unsent == len(r.failures) }

func (r streamErrors) sum() error {
	err := errors.Join(r.failures...)
	if api.CodeOf(err) == "" {
		err = fmt.Errorf("%w (%w)", ErrUnreachable, err)
	}
	return err
}

// streamRound tries each member once. If it returns an error, it is useless to try others.
func (c *Client) streamRound(ctx context.Context, req request, fill func(*http.Request) error) (*http.Response, streamErrors, error) {
	var refused streamErrors
	for _, member := range c.members.inUseFrom(c.members.preferredMember()) {
		sent, err := c.newRequest(ctx, member, req)
		if err == nil && fill != nil {
			err = fill(sent)
		}
		if err != nil {
			return nil, refused, err
		}
		connected := false
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = true }}
		response, err := c.http.Do(sent.WithContext(httptrace.WithClientTrace(ctx, trace)))
		if err == nil && response.StatusCode == http.StatusOK {
			c.members.prefer(member)
			return response, refused, nil
		}
		if err == nil {
			_, err = c.readSmall(response)
		} else {
			err = fmt.Errorf("%s: %w", c.members.url(member), unwrapNetError(err))
			if fill != nil && connected {
				return nil, refused, fmt.Errorf("%w; the snapshot may or may not have been restored", err)
			}
		}
		refused.failures = append(refused.failures, err)
		if !connected {
			refused.unsent++
		}
		if code := api.CodeOf(err); code != "" && code != api.CodeNoLeader {
			return nil, refused, err
		}
	}
	return nil, refused, nil
}

// readSmall reads a response that is not a snapshot.
func (c *Client) readSmall(response *http.Response) (resp, error) {
	defer response.Body.Close()
	body, err := readAtMost(response.Body, problemSizeMax)
	if err != nil {
		return resp{}, fmt.Errorf("cannot read the response: %w", err)
	}
	got := resp{status: response.StatusCode, kind: mediaType(response), body: body}
	return got, got.failure()
}

// Report reports the ring that a node used before the control plane was restored, nil if it had none. It is for clusters
// with state none.
func (c *Client) Report(ctx context.Context, id api.NodeID, session api.SessionID, view *ring.View) error {
	req := request{
		aim: fmt.Sprintf("report for node %s", id), method: http.MethodPost, path: nodePath(id) + "/report",
		query: url.Values{"session": {string(session)}}, timeout: reportTimeout,
	}
	if view != nil {
		req.raw, req.kind = view.Encode(), api.TypeRing
	}
	_, err := call[api.ChangeResponse](ctx, c, req)
	return err
}
