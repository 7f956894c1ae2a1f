package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/stead-io/stead/api"
)

// progressSilenceMax is how long a member may send nothing during long work. It sends progress twice a second.
const progressSilenceMax = 15 * time.Second

// CreateKey creates a key with its settings, limits and hosts, in a cluster with a program for each key. The key gets all of them, or
// is not created. The error has the code key_exists if the name is taken. After outcome_unknown, repeat the call with the same
// idempotency key.
func (c *Client) CreateKey(ctx context.Context, asked api.KeyCreation) (api.KeyCreated, error) {
	return callWithProgress[api.KeyCreated](ctx, c, post("create the key", "/v1/keys/create", asked), nil)
}

// CopyKey copies the state of a key to another one, however long that takes. progress may be nil. After an error with the code
// outcome_unknown, or if ctx has ended, the copy may have been made.
func (c *Client) CopyKey(ctx context.Context, asked api.KeyCopy, progress func(api.KeyProgress)) (api.KeyCopied, error) {
	return callWithProgress[api.KeyCopied](ctx, c, post("copy the key", "/v1/keys/copy", asked), progress)
}

// DeleteKey deletes the state and the alarms of a key. progress and errors are as for CopyKey.
func (c *Client) DeleteKey(ctx context.Context, asked api.KeyDelete, progress func(api.KeyProgress)) (api.KeyDeleted, error) {
	return callWithProgress[api.KeyDeleted](ctx, c, post("delete the key", "/v1/keys/delete", asked), progress)
}

// RemoveFiles removes files of a key that has a program of its own. progress and errors are as for CopyKey.
func (c *Client) RemoveFiles(ctx context.Context, asked api.FileRemoval, progress func(api.KeyProgress)) (api.FilesRemoved, error) {
	return callWithProgress[api.FilesRemoved](ctx, c, post("remove the files", "/v1/keys/remove-files", asked), progress)
}

// callWithProgress is call for a write that lasts as long as its member reports progress. It tries other members for callTimeout after
// the last report, and only if a member has failed: the members make their own attempts at the nodes.
func callWithProgress[Result any](ctx context.Context, c *Client, req request, progress func(api.KeyProgress)) (result Result, err error) {
	req.conditions, req.accept = conditionsOf(ctx, req), api.TypeEvents+", "+api.TypeJSON
	tries := &callErrors{failures: make(map[int]error)}
	heard := time.Now()
	for attempt := 1; ; attempt++ {
		member := c.members.preferredMember()
		err := c.followProgress(ctx, member, req, &result, func(p api.KeyProgress) {
			if heard = time.Now(); progress != nil {
				progress(p)
			}
		})
		if code := api.CodeOf(err); err == nil || code != "" && code != api.CodeNoLeader && code != api.CodeAmbiguous {
			return result, wrap(req.aim, err)
		}
		c.skip(member)
		tries.add(member, err, ctx.Err() != nil)
		inUse := len(c.members.inUseFrom(member))
		if attempt%inUse != 0 && ctx.Err() == nil {
			continue
		}
		isOver := c.failFast && !tries.repeated && tries.allRefused() || time.Since(heard) > callTimeout
		if isOver || wait(ctx, callBackoff.after(attempt/inUse)) != nil {
			if err = c.finalError(ctx, tries); tries.repeated && !req.once {
				err = api.NewProblem(api.CodeOutcomeUnknown, "it may or may not have been done: %v", err).WithNext("see: stead ring history")
			}
			return result, wrap(req.aim, err)
		}
	}
}

// followProgress sends a request to one member. The response is the result, or events that end with it.
func (c *Client) followProgress(ctx context.Context, member int, req request, result any, progress func(api.KeyProgress)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(progressSilenceMax, func() { cancel(errEventsSilent) })
	defer silence.Stop()
	response, err := c.openProgress(ctx, member, req)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if got := (resp{status: response.StatusCode, kind: mediaType(response)}); got.kind != api.TypeEvents {
		if got.body, err = readAtMost(response.Body, eventLineMax); err != nil {
			return err
		}
		if err := got.failure(); err != nil {
			return err
		}
		return got.json(result)
	}
	var event sseEvent
	lines := bufio.NewScanner(response.Body)
	for lines.Buffer(nil, eventLineMax); lines.Scan(); {
		silence.Reset(progressSilenceMax)
		if event.add(lines.Text()); lines.Text() != "" {
			continue
		}
		if isLast, err := event.deliverProgress(result, progress); isLast {
			return err
		}
		event = sseEvent{}
	}
	return errors.Join(errEventsEnded, context.Cause(ctx))
}

func (c *Client) openProgress(ctx context.Context, member int, req request) (*http.Response, error) {
	connected := false
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = true }}
	sent, err := c.newRequest(httptrace.WithClientTrace(ctx, trace), member, req)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(sent)
	if err != nil && (!connected || isCertificateError(err)) {
		return nil, fmt.Errorf("%w: %w", errUnsent, unwrapNetError(err))
	}
	if err != nil {
		return nil, unwrapNetError(err)
	}
	if err := c.checkCluster(ctx, member, req.method, api.ClusterID(response.Header.Get(api.HeaderCluster))); err != nil {
		return nil, errors.Join(err, response.Body.Close())
	}
	return response, nil
}

func (b *sseEvent) deliverProgress(result any, progress func(api.KeyProgress)) (isLast bool, err error) {
	switch b.event {
	case api.KeyEventResult:
		return true, json.Unmarshal([]byte(b.data), result)
	case api.KeyEventProblem:
		problem := &api.Problem{}
		if err := json.Unmarshal([]byte(b.data), problem); err != nil {
			return true, err
		}
		return true, problem
	case api.KeyEventProgress:
		var step api.KeyProgress
		if json.Unmarshal([]byte(b.data), &step) == nil {
			progress(step)
		}
	}
	return false, nil
}
