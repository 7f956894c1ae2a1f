package client

import (
	"context"
	"errors"
	"log/slog"
)

// pollLoop calls poll until the context ends, and returns the context's error. After a failure it waits, longer each time,
// and continues with the next member.
func (c *Client) pollLoop(ctx context.Context, what string, poll func(ctx context.Context, member int) error) error {
	w := failureLogger{logger: c.logger.With("watch", what)}
	failures := 0
	for ctx.Err() == nil {
		member := c.members.preferredMember()
		err := poll(ctx, member)
		if ctx.Err() != nil {
			break
		}
		w.report(c.members.url(member), failures, err)
		if err == nil {
			failures = 0
			continue
		}
		c.skip(member)
		_ = wait(ctx, watchBackoff.after(failures))
		failures++
	}
	return ctx.Err()
}

// failureLogger logs the failures of a watch.
type failureLogger struct {
	logger *slog.Logger
	last   string // the failure logged last; empty if the watch works
}

// report logs a failure if it differs from the last one, and the first success after failures. Repeated failures are
// logged at level debug.
func (w *failureLogger) report(member string, failures int, err error) {
	logger := w.logger.With("member", member)
	switch {
	case err == nil && failures > 0:
		logger.Info("watch works again", "failures", failures)
		w.last = ""
	case err == nil:
	case errors.Is(err, errIgnored): // logged already
	case err.Error() == w.last:
		logger.Debug("watch failed again", "error", err, "failures", failures)
	case errors.Is(err, errCluster):
		logger.Error("the member belongs to another cluster", "next", "correct --control; if the control plane was restored as that cluster, restart this process")
		w.last = err.Error()
	default:
		logger.Warn("watch failed", "error", err)
		w.last = err.Error()
	}
}
