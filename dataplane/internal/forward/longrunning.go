package forward

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// Media types of responses that may be quiet for long.
const (
	typeEventStream = api.TypeEvents
	typeGRPC        = "application/grpc"     // also application/grpc+proto and application/grpc-web
	typeConnect     = "application/connect+" // streams of the Connect protocol
)

// longRunning says whether a request may wait for its response, and for each part of it, for Limits.LongRunningTimeout.
type longRunning struct {
	is     bool
	isCall bool          // a gRPC call
	limit  time.Duration // that a gRPC call has set itself; 0: none
}

// classify finds out whether the request is long-running: a gRPC call, a request for an event stream, an upgrade, or one for
// a path that the operator has listed.
func (c *clientRequest) classify(paths []string) (found longRunning) {
	found.is = len(c.protocols) > 0 || matchesPath(paths, c.head.Target)
	var limit []byte
	for i := range c.head.Fields {
		field := &c.head.Fields[i]
		if field.Kind != wire.Other {
			continue
		}
		switch len(field.Name) {
		case len("accept"):
			found.is = found.is || wire.EqualFold(field.Name, "accept") && acceptsEvents(field.Value)
		case len("content-type"): // and of grpc-timeout
			if wire.EqualFold(field.Name, "content-type") {
				found.isCall = isMediaType(field.Value, typeGRPC)
				found.is = found.is || found.isCall || isMediaType(field.Value, typeConnect)
			} else if wire.EqualFold(field.Name, "grpc-timeout") {
				limit = field.Value
			}
		}
	}
	if found.isCall {
		found.limit = parseCallLimit(limit)
	}
	return found
}

// acceptsEvents reports whether an Accept field lists event streams, as browsers' EventSource does.
func acceptsEvents(accept []byte) bool {
	for item := range bytes.SplitSeq(accept, []byte{','}) {
		name, _, _ := bytes.Cut(item, []byte{';'})
		if wire.EqualFold(bytes.TrimSpace(name), typeEventStream) {
			return true
		}
	}
	return false
}

// isMediaType reports whether the value of a Content-Type field begins with a media type.
func isMediaType(value []byte, mediaType string) bool {
	return len(value) >= len(mediaType) && wire.EqualFold(value[:len(mediaType)], mediaType)
}

// matchesPath reports whether a path is one of those listed, or below one. An asterisk stands for any one segment.
func matchesPath(listed []string, target []byte) bool {
	for _, path := range listed {
		if isAtOrBelow(path, target) {
			return true
		}
	}
	return false
}

func isAtOrBelow(listed string, target []byte) bool {
	if end := bytes.IndexAny(target, "?#"); end >= 0 {
		target = target[:end]
	}
	listed = strings.TrimSuffix(listed, "/")
	for listed != "" {
		var want string
		want, listed = cutSegment(listed)
		if len(target) == 0 || target[0] != '/' {
			return false
		}
		segment := target[1:]
		if end := bytes.IndexByte(segment, '/'); end >= 0 {
			segment = segment[:end]
		}
		if want != "*" && want != string(segment) {
			return false
		}
		target = target[1+len(segment):]
	}
	return true
}

// cutSegment returns the first segment of a path that begins with a slash, and the rest.
func cutSegment(path string) (segment, rest string) {
	if end := strings.IndexByte(path[1:], '/'); end >= 0 {
		return path[1 : 1+end], path[1+end:]
	}
	return path[1:], ""
}

// ValidateLongRunningPaths returns an error for the first path that no request can have.
func ValidateLongRunningPaths(paths []string) error {
	for _, path := range paths {
		if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, "?# \t\r\n") {
			return fmt.Errorf("%q is not a path of long-running requests: it must begin with / and have no query", api.Truncate(path))
		}
	}
	return nil
}

// setDeadlines sets the time limits for the next attempts, which count from now on.
func (d *delivery) setDeadlines(config *Limits, from time.Time) {
	r := &d.request
	d.deadline = from.Add(config.Deadline)
	r.SendTimeout, r.ResponseTimeout = config.Deadline, config.Deadline
	r.StreamTimeout, r.AckTimeout = config.StreamTimeout, config.StreamTimeout
	if d.longRunning.is {
		r.ResponseTimeout = max(config.LongRunningTimeout, config.Deadline)
		r.StreamTimeout = max(config.LongRunningTimeout, config.StreamTimeout)
	}
	r.Deadline = from.Add(r.ResponseTimeout)
	if r.EndBy.IsZero() {
		return
	}
	if r.EndBy.Before(r.Deadline) {
		r.Deadline = r.EndBy
	}
	if r.EndBy.Before(d.deadline) {
		d.deadline = r.EndBy
	}
}

// renewDeadlines lets the deadline begin again after an attempt that took longer than all of it. Such a request has waited in
// its node, not for one, so that there must be time left to find its next node.
func (d *delivery) renewDeadlines(attemptBegan time.Time) {
	config, now := d.handler.limits.Load(), time.Now()
	if now.Sub(attemptBegan) > config.Deadline {
		d.setDeadlines(config, now)
	}
}

// allowQuietEvents lets an event stream be quiet for long even if the request did not show that it asks for one.
func (d *delivery) allowQuietEvents(response upstream.Response) {
	if !d.longRunning.is && response.Uploaded() {
		d.request.StreamTimeout = max(d.handler.limits.Load().LongRunningTimeout, d.request.StreamTimeout)
	}
}

// DurationMax keeps sums of durations from overflowing.
const DurationMax = 10 * 365 * 24 * time.Hour
