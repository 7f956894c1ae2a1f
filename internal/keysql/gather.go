package keysql

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// queriesMax is how many queries a member serves at once.
	queriesMax = 64
	// largeBytesMax is how much memory the large results of all queries may take in a member. Results from largeMin on are large.
	largeBytesMax, largeMin = 2 * api.QueryResultMax, 64 << 10
	// The slots that are left are given up after patience without a result, or after busyPatience if their node is busy, or they are moving.
	patience, busyPatience = 15 * time.Second, time.Minute
)

// Gatherer runs the queries of a member.
type Gatherer struct {
	queries, largeBytes *semaphore.Weighted
}

// NewGatherer returns a Gatherer.
func NewGatherer() *Gatherer {
	return &Gatherer{queries: semaphore.NewWeighted(queriesMax), largeBytes: semaphore.NewWeighted(largeBytesMax)}
}

// Serve asks the nodes for a valid query, and responds with api.QueryEvent. It returns an error only before it has begun to respond.
func (g *Gatherer) Serve(ctx context.Context, w http.ResponseWriter, nodes *slotclient.Client, query api.KeyQuery) error {
	if !g.queries.TryAcquire(1) {
		return api.NewProblem(api.CodeOverloaded, "this member serves %d other queries", queriesMax)
	}
	defer g.queries.Release(1)
	slots := nodes.AllSlots()
	if !query.All {
		key, _ := api.DecodeKey(query.Key)
		if problem := nodes.View().Settings.Groups.Check(key); problem != nil {
			return problem
		}
		slots = []api.Slot{nodes.View().Slot(key)}
	}
	r := &run{Gatherer: g, nodes: nodes, query: query, out: newOutput(w, query.All, len(slots)), cursors: make(map[api.Slot]*Cursor)}
	for _, slot := range slots {
		r.cursors[slot] = &Cursor{Slot: slot}
	}

	ctx, r.stop = context.WithCancelCause(ctx)
	var reporter sync.WaitGroup
	if query.All {
		reporter.Go(func() { r.stop(r.out.reportProgress(ctx)) })
	}
	missing := nodes.AskPrimaries(ctx, slotclient.Rounds{Slots: slots, Patience: patience}, func(b *slotclient.Batch) error {
		return r.failure(b, r.receive(ctx, b))
	})
	stopped := context.Cause(ctx)
	r.stop(nil)
	reporter.Wait()
	events := make([]api.QueryEvent, len(missing))
	for i, m := range missing {
		events[i].Slots = m.Slots
		events[i].Error, _ = errors.AsType[*api.Problem](m.Err) // nil only if the query was stopped
	}
	return r.out.end(events, stopped)
}

// run is a query in progress.
type run struct {
	*Gatherer
	nodes   *slotclient.Client
	query   api.KeyQuery
	out     *output
	stop    context.CancelCauseFunc
	cursors map[api.Slot]*Cursor // in a round, only the goroutine that asks a slot's node uses its cursor
}

// receive passes on what a node sends for a batch. The error says why it has stopped, and matters only for slots that the node has not ended.
func (r *run) receive(ctx context.Context, b *slotclient.Batch) error {
	request, open := Request{KeyQuery: r.query}, make(map[api.Slot]*Cursor, len(b.Slots))
	for _, slot := range b.Slots {
		request.Slots, open[slot] = append(request.Slots, *r.cursors[slot]), r.cursors[slot]
	}
	response, err := r.nodes.Open(ctx, b.Node, slotclient.Request{Method: http.MethodPost, Target: Path, Body: request})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for body := bufio.NewReader(response.Body); ; {
		frame, err := readFrame(body)
		cursor := open[frame.Slot]
		switch {
		case err != nil:
			return fmt.Errorf("the response is incomplete: %w", err)
		case cursor == nil:
			return fmt.Errorf("the response is about another slot: %w", errFrame)
		case frame.Key != "":
			if err := r.passOn(ctx, frame, body); err != nil {
				return err
			}
			cursor.After = frame.Key
			b.Advance()
		case frame.Error != nil:
			b.Fail(r.failure(b, frame.Error), frame.Slot)
			delete(open, frame.Slot)
		default:
			b.Done(frame.Slot)
			delete(open, frame.Slot)
			r.out.slotDone()
		}
	}
}

// passOn reads the rows of a key to their end before any of them goes out, so that another attempt cannot repeat some.
func (r *run) passOn(ctx context.Context, frame Frame, body io.Reader) error {
	if frame.Bytes >= largeMin {
		if err := r.largeBytes.Acquire(ctx, int64(frame.Bytes)); err != nil {
			return err
		}
		defer r.largeBytes.Release(int64(frame.Bytes))
	}
	rows := make(api.QueryRows, frame.Bytes)
	if _, err := io.ReadFull(body, rows); err != nil {
		return fmt.Errorf("the response is incomplete: %w", err)
	}
	err := r.out.add(keyResult{frame, rows})
	if err != nil {
		r.stop(err)
	}
	return err
}

// failure returns an error of a batch's node as a problem, which wraps slotclient.ErrAgain if it is retryable.
func (r *run) failure(b *slotclient.Batch, err error) error {
	problem := ofNode(b.Node.ID, err)
	if isBusy := problem.Code == api.CodeOverloaded || problem.Code == api.CodeSlotMoving; isBusy && r.out.idleTime() < busyPatience-patience {
		b.Advance()
	}
	if problem.Retryable() {
		return fmt.Errorf("%w: %w", slotclient.ErrAgain, problem)
	}
	return problem
}

// ofNode returns an error of a node as a problem that names the node. Errors of the connection are retryable.
func ofNode(id api.NodeID, err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	switch {
	case !isProblem:
		return api.NewProblem(api.CodeOwnerDown, "node %s: %v", id, err)
	case problem.Code == api.CodeUnsupported:
		return api.NewProblem(api.CodeUnsupported, "node %s runs no queries: only a sidecar with --sqlite or --per-key does", id)
	case problem.Retryable() && problem.Code != api.CodeOverloaded: // without the detail, which names the slot
		return api.NewProblem(api.CodeSlotMoving, "node %s does not serve the slot now: %s", id, problem.Code)
	default:
		return api.NewProblem(problem.Code, "node %s: %s", id, problem.Detail)
	}
}
