package connection

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

const (
	// retryMax is for how long persistently repeats a request that fails for a reason that may pass.
	retryMax = time.Minute
	// retryInterval is the time between two attempts.
	retryInterval = 200 * time.Millisecond
)

// Persistently repeats a request that can be repeated while the members elect a leader, or slots move.
func Persistently[Result any](ctx context.Context, send func(context.Context) (Result, error)) (Result, error) {
	for began := time.Now(); ; {
		result, err := send(ctx)
		code := api.CodeOf(err)
		mayPass := errors.Is(err, client.ErrUnreachable) && !errors.Is(err, client.ErrUntrusted) || api.Codes[code].Retry || code == api.CodeAmbiguous
		if !mayPass || time.Since(began) > retryMax {
			return result, err
		}
		select {
		case <-ctx.Done():
			return result, err
		case <-time.After(retryInterval):
		}
	}
}

// IsTemporary reports whether the control plane may respond soon: a member may have restarted together with the node.
func IsTemporary(err error) bool {
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem.Retryable()
	}
	return errors.Is(err, client.ErrUnreachable) && !errors.Is(err, client.ErrUntrusted)
}
