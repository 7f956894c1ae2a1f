package nodesvc

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
)

const (
	// changeBodyMax limits the request for a copy or deletion, in bytes.
	changeBodyMax = 64 << 10
	// changeReportInterval is the time between two reports of progress.
	changeReportInterval = 500 * time.Millisecond
	// changeEndTimeout is how long a change waits for the outcome of its records after its caller has gone.
	changeEndTimeout = 5 * time.Second
)

// keyChanger is what the copy and the deletion of a key have in common.
type keyChanger struct{ node *Node }

// read decodes a request, and returns the service if the node can write the records of a change.
func (c keyChanger) read(w http.ResponseWriter, r *http.Request, request any) (*openedSlots, Keyed, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, changeBodyMax))
	if err == nil {
		err = json.Unmarshal(body, request)
	}
	if err != nil {
		return nil, nil, api.NewProblem(api.CodeInvalid, "the body is not a request in JSON: %v", err)
	}
	opened, service, problem := c.node.slots.keyed()
	if problem != nil {
		return nil, nil, problem
	}
	return opened, service, c.node.membership.allowKeyRecords(r.Context())
}

// checkCopy calls Config.CheckCopy.
func (c keyChanger) checkCopy(image *imageSpool, key []byte, report *changeReport) error {
	if c.node.config.CheckCopy == nil {
		return nil
	}
	report.begin("checking", image.size)
	if err := c.node.config.CheckCopy(io.TeeReader(image.reader(), report), key); err != nil {
		return errors.Join(err, errFinal)
	}
	return nil
}

// around calls change within Config.AroundKeyChange. The context lasting holds the slot, and held also ends when the slot is about to
// move. change calls mayApply before it appends a record that takes effect: any error from then on becomes outcome_unknown.
func (c keyChanger) around(ctx context.Context, key []byte, isDeletion bool, change func(held, lasting context.Context, mayApply func()) error) error {
	mayHaveApplied := false
	run := func(held context.Context) error {
		lasting, cancel := context.WithCancel(context.WithoutCancel(held))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(changeEndTimeout, cancel) })()
		return change(held, lasting, func() { mayHaveApplied = true })
	}
	var err error
	if around := c.node.config.AroundKeyChange; around != nil {
		err = around(ctx, key, isDeletion, run)
	} else if refused := c.node.HoldSlot(ctx, key, func(held context.Context) { err = run(held) }); refused != nil {
		return refused
	}
	if err != nil && mayHaveApplied && api.CodeOf(err) != api.CodeOutcomeUnknown {
		return api.NewProblem(api.CodeOutcomeUnknown, "the change was begun: %v", err)
	}
	return err
}

// install appends the records of Keyed.Install, and calls mayApply if it has appended the last one.
func (c keyChanger) install(ctx context.Context, key []byte, records iter.Seq2[[]byte, error], mayApply func()) error {
	return c.node.UpdateParts(ctx, key, func(yield func([]byte, error) bool) {
		for record, err := range records {
			if !yield(record, err) {
				return
			}
		}
		mayApply()
	})
}

// changeReport is the response to the request for a copy or deletion.
type changeReport struct {
	mu       sync.Mutex
	to       http.ResponseWriter // nil: no one waits for progress
	progress api.KeyProgress
}

// errFinal marks the error of a change that another attempt would not mend.
var errFinal = errors.New("no further attempt")

// reportChange calls change, and responds with its progress and its result.
func reportChange(w http.ResponseWriter, change func(*changeReport) (any, error)) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	report := &changeReport{to: w}
	result, err := report.during(change)
	var last keychange.Event
	if err == nil {
		last.Result, err = json.Marshal(result)
	}
	if err != nil {
		last.Problem = problemOf(err)
		isPassing := last.Problem.Retryable() && last.Problem.Status != http.StatusInsufficientStorage || last.Problem.Code == api.CodeOutcomeUnknown
		last.Again = isPassing && !errors.Is(err, errFinal)
	}
	report.send(last)
}

func (r *changeReport) during(change func(*changeReport) (any, error)) (any, error) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	done := make(chan struct{})
	defer close(done)
	reporting.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(changeReportInterval):
				r.mu.Lock()
				progress := r.progress
				r.mu.Unlock()
				r.send(keychange.Event{Progress: progress})
			}
		}
	})
	return change(r)
}

func (r *changeReport) send(event keychange.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = json.NewEncoder(r.to).Encode(event) // if the caller has gone, the request's context ends
	_ = http.NewResponseController(r.to).Flush()
}

// begin begins a step of about total bytes.
func (r *changeReport) begin(step string, total int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = api.KeyProgress{Step: step, Total: total}
}

// awaitPlace begins a step that waits until places has room for a token.
func (r *changeReport) awaitPlace(ctx context.Context, places chan struct{}, step string) (release func(), err error) {
	r.begin(step, 0)
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Write counts bytes that the step has done.
func (r *changeReport) Write(data []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Bytes += int64(len(data))
	return len(data), nil
}
