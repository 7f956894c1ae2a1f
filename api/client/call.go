package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// call sends a request to one member after another until one responds, and decodes the response.
func call[Result any](ctx context.Context, c *Client, req request) (Result, error) {
	result, _, err := callTracked[Result](ctx, c, req)
	return result, err
}

// callTracked is like call. repeated reports whether an earlier attempt of the same call may have been applied.
func callTracked[Result any](ctx context.Context, c *Client, req request) (result Result, repeated bool, err error) {
	repeated, err = c.do(ctx, req, func(got resp) error {
		var fresh Result
		if got.status != http.StatusNoContent {
			if err := got.json(&fresh); err != nil {
				return err
			}
		}
		switch changed := any(&fresh).(type) {
		case *api.ChangeResponse:
			changed.Replayed = got.replayed
		case *api.EvictResponse:
			changed.Replayed = got.replayed
		}
		result = fresh
		return nil
	})
	return result, repeated, err
}

// do sends a request to the members, in rounds, until one responds. accept processes a successful response; if it returns
// an error the next member is tried.
func (c *Client) do(ctx context.Context, req request, accept func(resp) error) (repeated bool, err error) {
	begun, limit := time.Now(), callTimeout
	if req.isSlow {
		limit += req.timeout * time.Duration(c.members.count())
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tries := &callErrors{failures: make(map[int]error)}
	req.conditions = conditionsOf(ctx, req)
	for round := 0; ; round++ {
		answered, err := c.tryMembers(ctx, req, round == 0, accept, tries)
		if answered {
			return tries.repeated, wrap(req.aim, err)
		}
		over := req.once || c.failFast && tries.allRefused() || ctx.Err() != nil || req.isSlow && time.Since(begun) > callTimeout
		if over || wait(ctx, callBackoff.after(round)) != nil {
			return tries.repeated, wrap(req.aim, c.finalError(ctx, tries))
		}
	}
}

// tryMembers sends the request to one member after another, beginning with the preferred one, until one responds. In the
// first round the remaining time is divided among them, so that a member that hangs leaves time for the others.
func (c *Client) tryMembers(ctx context.Context, req request, first bool, accept func(resp) error, tries *callErrors) (answered bool, err error) {
	preferred, full := c.members.preferredMember(), req.timeout
	if req.direct {
		preferred = c.members.leader.next()
	}
	order := c.members.inUseFrom(preferred)
	for i, member := range order {
		if ctx.Err() != nil {
			break
		}
		if deadline, bounded := ctx.Deadline(); first && bounded {
			left := min(len(order)-i, c.members.count())
			req.timeout = min(full, time.Until(deadline)/time.Duration(left))
		}
		got, err := c.roundTrip(ctx, member, req)
		if err == nil {
			err = accept(got)
		}
		if err == nil || !tryNextMember(err) {
			c.members.responded(member, req, got)
			return true, err
		}
		c.skip(member)
		c.members.leader.skip(member)
		tries.add(member, err, ctx.Err() != nil)
	}
	return false, nil
}

// callErrors collects the failed attempts of a call.
type callErrors struct {
	failures map[int]error // the latest one of each member
	repeated bool          // one of the attempts may have been applied
}

// add records a failure. One that only says that the call ran out of time does not replace an earlier one.
func (t *callErrors) add(member int, failure error, cutShort bool) {
	if t.failures[member] == nil || !cutShort {
		t.failures[member] = failure
	}
	t.repeated = t.repeated || maybeDelivered(failure)
}

func (t *callErrors) allRefused() bool {
	for _, failure := range t.failures {
		if !errors.Is(failure, errUnsent) {
			return false
		}
	}
	return true
}

// finalError returns why no member handled the call: a problem that a member returned, if there is one.
func (c *Client) finalError(ctx context.Context, tries *callErrors) error {
	var tried memberErrors
	unreachable := ErrUnreachable
	for _, member := range slices.Sorted(maps.Keys(tries.failures)) {
		failure := tries.failures[member]
		if api.CodeOf(failure) != "" {
			return failure
		}
		if isCertificateError(failure) {
			unreachable = fmt.Errorf("%w: %w", ErrUnreachable, ErrUntrusted)
		}
		tried = append(tried, fmt.Errorf("%s: %w", c.members.url(member), failure))
	}
	err := fmt.Errorf("%w (%w)", unreachable, tried)
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("%w: %w", context.Canceled, err)
	}
	return err
}

// memberErrors has the errors of several members. Its text is on one line.
type memberErrors []error

func (a memberErrors) Error() string {
	texts := make([]string, len(a))
	for i, err := range a {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (a memberErrors) Unwrap() []error { return a }

func wrap(aim string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot %s: %w", aim, err)
}
