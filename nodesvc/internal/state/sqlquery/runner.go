package sqlquery

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// helpersMax is how many statements run at once.
	helpersMax = 2
	// turnTimeout is how long a statement waits for a helper.
	turnTimeout = 10 * time.Second
	// idleTimeout is how long a helper stays without work. Its memory has pages of the databases that it has read.
	idleTimeout = 5 * time.Second
)

// Query is a statement for a database.
type Query struct {
	SQL      string
	Database io.ReaderAt // as in a file without a log or journal; it must not change
	Size     int64       // of Database, in bytes
	Timeout  time.Duration
}

// Result is the result of a Query.
type Result struct {
	Columns []string
	Rows    api.QueryRows // empty if there are none
}

// Runner runs queries in helper processes. It starts them when they are needed.
type Runner struct {
	turns chan struct{} // has a token for each helper that is in use

	mu   sync.Mutex
	idle map[*helper]*time.Timer
}

// NewRunner returns a Runner. The program must have called RunHelper.
func NewRunner() *Runner {
	return &Runner{turns: make(chan struct{}, helpersMax), idle: make(map[*helper]*time.Timer)}
}

// Run runs a query. If ctx ends first, the error is its cause. Other errors are those of the Database, or an *api.Problem. Its code is
// api.CodeInvalid if the statement would fail on any database.
func (r *Runner) Run(ctx context.Context, query Query) (Result, error) {
	select {
	case r.turns <- struct{}{}:
		defer func() { <-r.turns }()
	case <-time.After(turnTimeout):
		return Result{}, api.NewProblem(api.CodeOverloaded, "the node runs %d other queries", helpersMax)
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	}
	h, err := r.take(ctx)
	if err != nil {
		return Result{}, err
	}
	limited, cancel := context.WithTimeoutCause(ctx, query.Timeout, errTimeout)
	defer cancel()
	result, err := h.run(limited, query)
	if h.isSpent {
		h.stop()
	} else {
		r.keep(h)
	}
	if errors.Is(err, errTimeout) {
		return Result{}, api.NewProblem(api.CodeQueryTimeout, "the statement takes longer than %v", query.Timeout).
			WithNext("allow more with --timeout, up to %v", api.QueryTimeoutMax)
	}
	return result, err
}

var errTimeout = errors.New("time limit")

// take returns an idle helper, or starts one.
func (r *Runner) take(ctx context.Context) (*helper, error) {
	for h := r.takeIdle(); h != nil; h = r.takeIdle() {
		if !h.process.HasEnded() {
			return h, nil
		}
		h.stop()
	}
	return startHelper(ctx)
}

func (r *Runner) takeIdle() *helper {
	r.mu.Lock()
	defer r.mu.Unlock()
	for h, timer := range r.idle {
		timer.Stop()
		delete(r.idle, h)
		return h
	}
	return nil
}

func (r *Runner) keep(h *helper) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle[h] = time.AfterFunc(idleTimeout, func() {
		r.mu.Lock()
		defer r.mu.Unlock() // after stop, so that Close waits for it
		if r.idle[h] != nil {
			delete(r.idle, h)
			h.stop()
		}
	})
}

// Close ends the helpers. No call of Run may be in progress.
func (r *Runner) Close() {
	for h := r.takeIdle(); h != nil; h = r.takeIdle() {
		h.stop()
	}
}
