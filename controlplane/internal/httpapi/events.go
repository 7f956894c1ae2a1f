package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// Limits of GET /v1/events.
const (
	// Limit (history): the event streams of one member.
	subscribersMax = 256
	// Limit (history): the time between two comments in an event stream.
	eventHeartbeat = 15 * time.Second // load balancers close connections that are idle for 60 s
	// Limit (history): how long the reader of an event stream may accept nothing before it is disconnected.
	eventWriteTimeout = 5 * time.Second // a client that reads nothing for this long is disconnected
)

// streamLimit limits the event streams of a member. Each stream keeps one element in the channel.
type streamLimit chan struct{}

func newSubscribers(registry *prometheus.Registry) streamLimit {
	open := make(streamLimit, subscribersMax)
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stead_control_event_streams", Help: "Open streams of GET /v1/events and GET /v1/overview.",
	}, func() float64 { return float64(len(open)) }))
	return open
}

// begin writes the header of an event stream, unless there are too many. The caller must call end after the stream.
func (l streamLimit) begin(w http.ResponseWriter) (end func(), problem *api.Problem) {
	select {
	case l <- struct{}{}:
	default:
		return nil, api.NewProblem(api.CodeOverloaded, "%d clients already read this member's events", subscribersMax)
	}
	header := w.Header()
	header.Set("Content-Type", api.TypeEvents)
	header.Set("Cache-Control", "no-store")
	header.Set("X-Accel-Buffering", "no") // nginx would buffer events
	w.WriteHeader(http.StatusOK)
	return func() { <-l }, nil
}

// streamEvents answers GET /v1/events with what happens to changes, until the client disconnects or this member loses contact
// with the leader.
func (g *feedRoutes) streamEvents(w http.ResponseWriter, r *http.Request) error {
	state := g.replica.State()
	if r.URL.Query().Get("consistency") == "linearizable" {
		return api.NewProblem(api.CodeInvalid, "every member sends events from its own state").InField("consistency")
	}
	after, problem := eventsAfter(r, state)
	if problem != nil {
		return problem
	}
	if current := g.ring.current.Load(); current.unavailable != nil {
		return current.unavailable
	}
	issued := func(state *fsm.State) bool {
		return after.Generation < state.Generation || after.Generation == state.Generation && after.Index <= state.Index
	}
	switch {
	case issued(state):
	case isForeign(r.Context(), g.replica, issued):
		after = api.EventID{} // the stream begins with a reset
	case after.Generation > g.replica.State().Generation:
		return api.NewProblem(api.CodeNoLeader, "this member has not caught up with generation %d", after.Generation)
	}
	end, problem := g.subscribers.begin(w)
	if problem != nil {
		return problem
	}
	defer end()
	if r.Method == http.MethodHead {
		return nil
	}
	stream := &eventStream{label: g.label, replica: g.replica, ring: g.ring, logger: g.logger, to: w, at: after, seesKeys: seesKeys(r)}
	stream.run(r.Context())
	return nil
}

// eventsAfter returns the last event that the client has seen, from Last-Event-ID or ?after=. Without them it is the latest
// event.
func eventsAfter(r *http.Request, state *fsm.State) (api.EventID, *api.Problem) {
	text, field := r.Header.Get("Last-Event-ID"), "Last-Event-ID"
	if text == "" {
		text, field = r.URL.Query().Get("after"), "after"
	}
	if text == "" {
		return state.History().EndOfEvents(), nil
	}
	if index, err := strconv.ParseUint(text, 10, 53); err == nil {
		return api.EventID{Generation: state.Generation, Index: index}, nil
	}
	after, err := api.ParseEventID(text)
	if err != nil {
		return after, api.NewProblem(api.CodeInvalid, "%v", err).InField(field)
	}
	return after, nil
}

// eventStream writes the events of one client.
type eventStream struct {
	replica  Replica
	ring     *fanout // says when this member is cut off, or is stopping
	label    func() string
	logger   *slog.Logger
	to       http.ResponseWriter
	at       api.EventID // the last event written
	seesKeys bool
}

func (e *eventStream) run(ctx context.Context) {
	heartbeat := time.NewTicker(eventHeartbeat)
	defer heartbeat.Stop()
	// An id without data is remembered by the client, so that it can reconnect from here even if no event follows.
	alive := e.write(fmt.Appendf(nil, "id: %s\n\n", e.at))
	for alive {
		changed, published := e.replica.Changed(), e.ring.current.Load()
		if published.unavailable != nil {
			e.write(fmt.Appendf(nil, ": %s\n\n", published.unavailable.Detail))
			return
		}
		if alive = e.catchUp(e.replica.State()); !alive {
			return
		}
		select {
		case <-changed:
		case <-published.next:
		case <-heartbeat.C:
			alive = e.write([]byte(": alive\n\n"))
		case <-ctx.Done():
			return
		}
	}
}

// catchUp writes the events after e.at.
func (e *eventStream) catchUp(state *fsm.State) bool {
	var text bytes.Buffer
	if state.History().EventsGone(e.at) {
		e.at = api.EventID{Generation: state.Generation}
		e.append(&text, api.EventReset, api.Event{ID: e.at, Kind: api.EventReset, Cluster: state.Cluster, Service: e.label(), Oldest: state.History().OldestChange()})
	}
	past := state.Past()
	for _, change := range state.History().Events(e.at) {
		e.at = state.History().EventID(change)
		shown := past.Show(change, e.seesKeys)
		shown.Service = e.label()
		e.append(&text, api.EventChange, shown)
	}
	return text.Len() == 0 || e.write(text.Bytes())
}

// append adds an event with the id e.at. Encoded JSON has no line breaks, so it fits in one data line.
func (e *eventStream) append(text *bytes.Buffer, kind api.EventKind, data any) {
	raw, err := json.Marshal(data)
	if err != nil {
		e.logger.Error("cannot encode an event", "event", e.at, "error", err)
		return
	}
	fmt.Fprintf(text, "id: %s\nevent: %s\ndata: %s\n\n", e.at, kind, raw)
}

func (e *eventStream) write(text []byte) bool { return writeNow(e.to, text) }

// writeNow writes a part of a stream that the client should get at once. It returns false if the client does not read it.
func writeNow(to http.ResponseWriter, text []byte) bool {
	controller := http.NewResponseController(to)
	if controller.SetWriteDeadline(time.Now().Add(eventWriteTimeout)) != nil {
		return false
	}
	_, err := to.Write(text)
	return err == nil && controller.Flush() == nil
}
