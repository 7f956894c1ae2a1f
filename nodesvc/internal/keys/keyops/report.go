package keyops

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// ReportInterval is the time between two reports of progress.
const ReportInterval = 500 * time.Millisecond

// Report is the response to the request for a change. With the zero value, a change reports no progress.
type Report struct {
	mu       sync.Mutex
	to       http.ResponseWriter // nil: no one waits for progress
	progress api.KeyProgress
}

// ErrFinal marks the error of a change that another attempt would not mend.
var ErrFinal = errors.New("no further attempt")

// Respond calls change, and responds with its progress and its result.
func Respond(w http.ResponseWriter, change func(*Report) (any, error)) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	report := &Report{to: w}
	result, err := report.during(change)
	var last keychange.Event
	if err == nil {
		last.Result, err = json.Marshal(result)
	}
	if err != nil {
		last.Problem = endpoint.ProblemOf(err)
		isPassing := last.Problem.Retryable() && last.Problem.Status != http.StatusInsufficientStorage || last.Problem.Code == api.CodeOutcomeUnknown
		last.Again = isPassing && !errors.Is(err, ErrFinal)
	}
	report.send(last)
}

func (r *Report) during(change func(*Report) (any, error)) (any, error) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	done := make(chan struct{})
	defer close(done)
	reporting.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(ReportInterval):
				r.mu.Lock()
				progress := r.progress
				r.mu.Unlock()
				r.send(keychange.Event{Progress: progress})
			}
		}
	})
	return change(r)
}

func (r *Report) send(event keychange.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = json.NewEncoder(r.to).Encode(event) // if the caller has gone, the request's context ends
	_ = http.NewResponseController(r.to).Flush()
}

// Begin begins a step of about total bytes.
func (r *Report) Begin(step string, total int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = api.KeyProgress{Step: step, Total: total}
}

// AwaitPlace begins a step that waits until places has room for a token.
func (r *Report) AwaitPlace(ctx context.Context, places chan struct{}, step string) (release func(), err error) {
	r.Begin(step, 0)
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Write counts bytes that the step has done.
func (r *Report) Write(data []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Bytes += int64(len(data))
	return len(data), nil
}
