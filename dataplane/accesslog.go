package dataplane

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
)

// ReopenLogs opens the log files again under their names, after they were moved away.
func (p *Proxy) ReopenLogs() error {
	log := p.access.current.Load()
	if log == nil {
		return nil
	}
	return log.Reopen()
}

// accessLog has the access log, which a reload may replace.
type accessLog struct {
	current atomic.Pointer[accesslog.Log] // nil: off
	dropped atomic.Uint64                 // lines
}

// replace opens a log with another configuration. The returned function puts it in place of the current one, whose last lines it
// writes. It is nil if nothing changes.
func (a *accessLog) replace(current, next accesslog.Config, logger *slog.Logger) (replace func(), err error) {
	if current.Format == next.Format && current.File == next.File && current.Sample == next.Sample && current.Keys == next.Keys {
		return nil, nil
	}
	log, err := accesslog.OpenCounting(next, logger, &a.dropped)
	if err != nil {
		return nil, err
	}
	return func() {
		if err := closeLog(context.Background(), a.current.Swap(log)); err != nil {
			logger.Warn("some lines of the access log may be lost", "error", err)
		}
	}, nil
}

func closeLog(ctx context.Context, log *accesslog.Log) error {
	if log == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	return log.Close(ctx)
}
