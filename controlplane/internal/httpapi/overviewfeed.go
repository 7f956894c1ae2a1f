package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// overviewInterval is the shortest time between two events of a stream, overviewIntervalMax the longest one while things change.
	overviewInterval    = time.Second
	overviewIntervalMax = 5 * time.Second
	// overviewAlive is the time between two events that only say that this member is still there.
	overviewAlive = 5 * time.Second
	// overviewShare limits the share of time that is spent on overviews, by a longer interval in very large clusters.
	overviewShare = 0.01
)

// overviewFeed computes the overview once for all streams, and only while there are any.
type overviewFeed struct {
	replica     Replica
	builder     *overviewBuilder
	subscribers streamLimit
	logger      *slog.Logger

	publishing sync.Mutex // held while replacing current
	current    atomic.Pointer[overviewEvent]

	mu        sync.Mutex
	followers int
	followed  chan struct{} // closed while there are followers
}

// overviewEvent is the newest overview.
type overviewEvent struct {
	overview api.Overview
	changed  time.Time     // when more than the times last changed
	text     []byte        // as an event; nil if the overview is not known
	stopped  bool          // there are no more events: this member is stopping
	next     chan struct{} // closed when there is a newer one
}

func newOverviewFeed(replica Replica, builder *overviewBuilder, subscribers streamLimit, logger *slog.Logger) *overviewFeed {
	f := &overviewFeed{replica: replica, builder: builder, subscribers: subscribers, logger: logger, followed: make(chan struct{})}
	f.current.Store(&overviewEvent{next: make(chan struct{})})
	return f
}

// run publishes overviews until ctx ends. Then it ends all streams.
func (f *overviewFeed) run(ctx context.Context) {
	var examining sync.WaitGroup
	examining.Go(func() {
		f.whileFollowed(ctx, func() time.Duration {
			f.builder.examination.renew(ctx)
			f.publish(time.Now()) // a page may be waiting for the findings
			return examinationInterval
		})
	})
	f.whileFollowed(ctx, func() time.Duration {
		begin := time.Now()
		f.publish(begin)
		pause := time.Duration(float64(time.Since(begin)) / overviewShare)
		return min(max(overviewInterval, pause), overviewIntervalMax)
	})
	examining.Wait()
	f.publishing.Lock()
	defer f.publishing.Unlock()
	f.replace(&overviewEvent{stopped: true})
}

// whileFollowed calls do again and again while there are followers, with the pause that it returns.
func (f *overviewFeed) whileFollowed(ctx context.Context, do func() (pause time.Duration)) {
	for {
		select {
		case <-f.followedChan():
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(do()):
		case <-ctx.Done():
			return
		}
	}
}

func (f *overviewFeed) followedChan() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.followed
}

// follow makes run publish overviews until end is called. The first one is published at once.
func (f *overviewFeed) follow() (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.followers++; f.followers == 1 {
		close(f.followed)
		f.publish(time.Now())
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.followers--; f.followers == 0 {
			f.followed = make(chan struct{})
		}
	}
}

// publish computes the overview, and replaces the last one if more than the times have changed. It also sends the first
// examination after a change: without it, a page could not tell that the findings still hold.
func (f *overviewFeed) publish(now time.Time) {
	f.publishing.Lock()
	defer f.publishing.Unlock()
	if !f.servesOverview() {
		f.replace(&overviewEvent{}) // the streams end
		return
	}
	last, next := f.current.Load(), f.builder.overview(now)
	same := next
	same.Time, same.Cluster.Time = last.overview.Time, last.overview.Cluster.Time
	if same.Examined != nil && last.overview.Examined != nil {
		same.Examined = last.overview.Examined
	}
	switch {
	case !bytes.Equal(f.encode(same), last.text):
		f.replace(&overviewEvent{overview: next, changed: now, text: f.encode(next)})
	case isExaminedSince(next, last.changed) && !isExaminedSince(last.overview, last.changed):
		f.replace(&overviewEvent{overview: next, changed: last.changed, text: f.encode(next)})
	}
}

func isExaminedSince(overview api.Overview, since time.Time) bool {
	return overview.Examined != nil && !overview.Examined.Before(since)
}

// replace replaces the current event. The caller holds publishing.
func (f *overviewFeed) replace(next *overviewEvent) {
	last := f.current.Load()
	if last.stopped {
		return
	}
	next.next = make(chan struct{})
	f.current.Store(next)
	close(last.next)
}

func (f *overviewFeed) encode(overview api.Overview) []byte {
	data, err := json.Marshal(overview)
	if err != nil {
		f.logger.Error("cannot encode the overview", "error", err)
		return nil
	}
	return fmt.Appendf(nil, "event: overview\ndata: %s\n\n", data)
}

func (f *overviewFeed) routes() []route {
	return []route{
		{"GET", overviewPath, onLeaderOrAlone, f.showOverview},
	}
}

// showOverview answers GET /v1/overview, or begins a stream of overviews.
func (f *overviewFeed) showOverview(w http.ResponseWriter, r *http.Request) error {
	if slices.Contains(slices.Collect(mediaTypes(r.Header.Get("Accept"))), api.TypeEvents) {
		return f.streamOverview(w, r)
	}
	f.builder.examination.renew(r.Context())
	return writeJSON(w, http.StatusOK, f.builder.overview(time.Now()))
}

// servesOverview reports whether this member leads, or no member does. Otherwise the leader knows more.
func (f *overviewFeed) servesOverview() bool {
	_, elsewhere := f.replica.LeaderURL()
	return f.replica.IsLeader() || !elsewhere
}

// streamOverview sends an event when the overview has changed, until the client disconnects or another member should send them.
func (f *overviewFeed) streamOverview(w http.ResponseWriter, r *http.Request) error {
	end, problem := f.subscribers.begin(w)
	if problem != nil {
		return problem
	}
	defer end()
	if r.Method == http.MethodHead {
		return nil
	}
	defer f.follow()()
	heartbeat := time.NewTicker(overviewAlive)
	defer heartbeat.Stop()
	alive := writeNow(w, []byte("retry: 1000\n\n")) // milliseconds until a browser connects again
	for alive {
		event := f.current.Load()
		if event.stopped || !f.servesOverview() {
			return nil
		}
		if event.text != nil && !writeNow(w, event.text) {
			return nil
		}
		for waiting := true; waiting && alive; {
			select {
			case <-event.next:
				waiting = false
			case <-heartbeat.C:
				alive = writeNow(w, []byte("event: alive\ndata: {}\n\n"))
			case <-r.Context().Done():
				return nil
			}
		}
	}
	return nil
}
