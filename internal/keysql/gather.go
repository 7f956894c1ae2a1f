package keysql

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// queriesMax is how many queries a member serves at once.
	queriesMax = 64
	// nodesAtOnce is how many nodes work on a query at the same time.
	nodesAtOnce = 16
	// largeBytesMax is how much memory the large results of all queries may take in a member. Results from largeMin on are large.
	largeBytesMax, largeMin = 2 * api.QueryResultMax, 64 << 10
	// The slots that are left are given up after idleRoundsMax rounds without a result, or after patience without one.
	idleRoundsMax, patience = 30, time.Minute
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
	r := &run{Gatherer: g, nodes: nodes, query: query, left: make(map[api.Slot]*slotState)}
	if view := nodes.View(); query.All {
		for slot := range view.Table.Bits.Slots() {
			r.left[api.Slot(slot)] = &slotState{}
		}
	} else {
		key, _ := api.DecodeKey(query.Key)
		r.left[view.Slot(key)] = &slotState{}
	}
	r.out = newOutput(w, query.All, len(r.left))

	ctx, r.stop = context.WithCancelCause(ctx)
	var reporter sync.WaitGroup
	if query.All {
		reporter.Go(func() { r.stop(r.out.reportProgress(ctx)) })
	}
	err := r.rounds(ctx)
	r.stop(nil)
	reporter.Wait()
	return r.out.end(r.missing(), err)
}

// run is a query in progress.
type run struct {
	*Gatherer
	nodes *slotclient.Client
	query api.KeyQuery
	out   *output
	stop  context.CancelCauseFunc
	left  map[api.Slot]*slotState // changes only between rounds
}

// slotState is how far a slot is. In a round, only the goroutine that asks the slot's node uses it.
type slotState struct {
	after  string       // see Cursor
	isDone bool         // all its keys have come
	why    *api.Problem // the last attempt has failed; if that is not retryable, there is no other
}

// rounds asks each node for the slots that it serves, again and again while some are left.
func (r *run) rounds(ctx context.Context) error {
	for idleRounds, lastResult := 0, time.Now(); ; idleRounds++ {
		view, before := r.nodes.View(), r.out.results()
		var asking errgroup.Group
		asking.SetLimit(nodesAtOnce)
		for index, slots := range r.byNode(view) {
			asking.Go(func() error {
				r.askNode(ctx, view, index, slots)
				return nil
			})
		}
		_ = asking.Wait()
		maps.DeleteFunc(r.left, func(_ api.Slot, s *slotState) bool { return s.isDone })
		if r.out.results() != before {
			idleRounds, lastResult = 0, time.Now()
		}
		if ctx.Err() != nil || len(r.byNode(view)) == 0 || idleRounds >= idleRoundsMax || time.Since(lastResult) > patience {
			return context.Cause(ctx)
		}
		if err := r.nodes.Renew(ctx, view); err != nil {
			return err
		}
	}
}

// byNode returns the slots that are worth an attempt, by their primary.
func (r *run) byNode(view *ring.View) map[ring.NodeIndex][]Cursor {
	groups := make(map[ring.NodeIndex][]Cursor)
	for _, slot := range slices.Sorted(maps.Keys(r.left)) {
		if s := r.left[slot]; s.why == nil || s.why.Retryable() {
			primary := view.Table.Primary(slot)
			groups[primary] = append(groups[primary], Cursor{slot, s.after})
		}
	}
	return groups
}

// askNode makes one attempt for some slots. Afterwards each is done, or has a reason why not.
func (r *run) askNode(ctx context.Context, view *ring.View, index ring.NodeIndex, slots []Cursor) {
	open := make(map[api.Slot]*slotState, len(slots))
	for _, from := range slots {
		open[from.Slot] = r.left[from.Slot]
	}
	var why *api.Problem
	switch node, isHeld := view.Table.Node(index); {
	case !isHeld:
		why = api.NewProblem(api.CodeSlotUnassigned, "no node serves the slot")
	case node.Status == ring.StatusDown:
		why = api.NewProblem(api.CodeOwnerDown, "node %s is down", node.ID)
	default:
		why = ofNode(node.ID, r.receive(ctx, node, slots, open))
	}
	for _, s := range open {
		s.why = why
	}
}

// receive passes on what a node sends, and removes the slots that it ends from open. The error says why it has stopped.
func (r *run) receive(ctx context.Context, node ring.Node, slots []Cursor, open map[api.Slot]*slotState) error {
	response, err := r.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodPost, Target: Path, Body: Request{r.query, slots}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for body := bufio.NewReader(response.Body); ; {
		frame, err := readFrame(body)
		s := open[frame.Slot]
		switch {
		case err != nil:
			return fmt.Errorf("the response is incomplete: %w", err)
		case s == nil:
			return fmt.Errorf("the response is about another slot: %w", errFrame)
		case frame.Key != "":
			if err := r.passOn(ctx, frame, body); err != nil {
				return err
			}
			s.after = frame.Key
		case frame.Error != nil:
			s.why = ofNode(node.ID, frame.Error)
			delete(open, frame.Slot)
		default:
			s.isDone = true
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

// ofNode returns an error of a node as a problem that names the node. Errors of the connection are retryable.
func ofNode(id api.NodeID, err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	switch {
	case !isProblem:
		return api.NewProblem(api.CodeOwnerDown, "node %s: %v", id, err)
	case problem.Code == api.CodeUnsupported:
		return api.NewProblem(api.CodeUnsupported, "node %s runs no queries: only a sidecar of this version with --sqlite or --per-key does", id)
	case problem.Retryable() && problem.Code != api.CodeOverloaded: // without the detail, which names the slot
		return api.NewProblem(api.CodeSlotMoving, "node %s does not serve the slot now: %s", id, problem.Code)
	default:
		return api.NewProblem(problem.Code, "node %s: %s", id, problem.Detail)
	}
}

// missing returns the slots that are left, with one event for each reason.
func (r *run) missing() (events []api.QueryEvent) {
	at := make(map[api.Problem]int)
	for _, slot := range slices.Sorted(maps.Keys(r.left)) {
		why := r.left[slot].why
		if _, isKnown := at[*why]; !isKnown {
			at[*why], events = len(events), append(events, api.QueryEvent{Error: why})
		}
		events[at[*why]].Slots = append(events[at[*why]].Slots, slot)
	}
	return events
}
