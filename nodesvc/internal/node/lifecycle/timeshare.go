package lifecycle

import (
	"context"
	"time"
)

// WithTimeShare returns a context that ends after the remaining time of ctx divided by parts, and after limit at most
// unless that is 0.
func WithTimeShare(ctx context.Context, parts float64, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, bounded := ctx.Deadline(); bounded {
		share := time.Duration(float64(time.Until(deadline)) / parts)
		if limit == 0 || share < limit {
			limit = share
		}
	}
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, limit)
}
