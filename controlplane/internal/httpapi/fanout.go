package httpapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
)

// responsesMax is how many encodings of one publication are kept for later requests. Deltas differ by the version that clients
// have, so there are only a few, unless a client invents versions.
const responsesMax = 256

// contactCheckInterval is how often a member checks whether it is still in contact with a leader.
const contactCheckInterval = 250 * time.Millisecond

// feed says which part of the state a fanout publishes.
type feed struct {
	// coalesce is how long after a publication further changes are collected. The first change is published at once, many in a row
	// once per window.
	coalesce time.Duration
	// mark identifies a publication, and orders those of a generation.
	mark func(*fsm.State) api.Version
	// read prepares a state for encoding.
	read func(*fsm.State) (content, error)
}

// content is the body of a publication, before it is encoded.
type content interface {
	encode(kind encodingKey) ([]byte, *api.Problem, error)
}

// fanout publishes states to the requests that wait for them.
type fanout struct {
	replica    Replica
	feed       feed
	publishing sync.Mutex // held while deciding whether to publish, and publishing
	stopped    bool       // nothing more is published; guarded by publishing
	current    atomic.Pointer[publication]
	waiting    atomic.Int64 // polls that wait for a newer publication
}

func newFanout(replica Replica, feed feed) *fanout {
	f := &fanout{replica: replica, feed: feed}
	f.current.Store(&publication{next: make(chan struct{})})
	return f
}

// publication is one state with its encodings, which all requests share.
type publication struct {
	state   *fsm.State // nil before the first
	mark    api.Version
	content content
	// unavailable ends all polls: this member is cut off, or is stopping.
	unavailable *api.Problem
	next        chan struct{} // closed at the next publication

	mu        sync.Mutex
	responses map[encodingKey]*encoded
}

// encodingKey identifies one encoding of a publication.
type encodingKey struct {
	media string
	from  api.Version // of a delta
	gzip  bool
}

// encoded is a body as it is sent. The other fields are set when ready is closed.
type encoded struct {
	ready   chan struct{}
	body    body
	problem *api.Problem
	err     error
}

type body struct {
	data []byte
	gzip bool
}

func (f *fanout) run(ctx context.Context) {
	check := pace.NewTicker(contactCheckInterval)
	defer check.Stop()
	for ctx.Err() == nil {
		changed := f.replica.Changed()
		if f.publishIfChanged() {
			select {
			case <-ctx.Done():
			case <-time.After(f.feed.coalesce):
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-check.C:
		}
	}
	f.publishing.Lock()
	defer f.publishing.Unlock()
	f.stopped = true
	f.publish(f.replica.State(), api.NewProblem(api.CodeNoLeader, "this member is stopping"))
}

// publicationFor returns the publication for the response to a request, or the one that a poll starts from.
func (f *fanout) publicationFor(r *http.Request) *publication {
	current := f.current.Load()
	outdated := current.state == nil || current.unavailable != nil || current.state.Cluster != f.replica.State().Cluster
	if outdated || !r.URL.Query().Has("after") {
		return f.publishCurrent()
	}
	return current
}

// publishCurrent returns a publication of the current state, without waiting for the coalesce window. Requests that do not poll
// must not get an older state, and none must be refused because of a condition that has ended.
func (f *fanout) publishCurrent() *publication {
	current := f.current.Load()
	if current.state != nil && current.unavailable == nil && current.mark == f.feed.mark(f.replica.State()) {
		return current
	}
	f.publishIfChanged()
	return f.current.Load()
}

// publishIfChanged publishes the current state if it differs from the last publication.
func (f *fanout) publishIfChanged() bool {
	f.publishing.Lock()
	defer f.publishing.Unlock()
	last, state := f.current.Load(), f.replica.State()
	if state.Cluster == "" || f.stopped {
		return false
	}
	var unavailable *api.Problem
	if !f.replica.HasLeaderContact() {
		unavailable = api.NewProblem(api.CodeNoLeader, "this member has lost contact with the leader")
	}
	if last.state != nil && last.mark == f.feed.mark(state) && (last.unavailable == nil) == (unavailable == nil) {
		return false
	}
	f.publish(state, unavailable)
	return true
}

func (f *fanout) publish(state *fsm.State, unavailable *api.Problem) {
	next := &publication{
		unavailable: unavailable,
		next:        make(chan struct{}), responses: make(map[encodingKey]*encoded),
	}
	// read cannot fail for a valid state. If it did, clients would keep what they have.
	if content, err := f.feed.read(state); state.Cluster != "" && err == nil {
		next.state, next.mark, next.content = state, f.feed.mark(state), content
	}
	close(f.current.Swap(next).next)
}

// await waits for a publication that is later than after, or of another generation. It returns nil if there is none within wait.
func (f *fanout) await(ctx context.Context, current *publication, after api.Version, wait time.Duration) (*publication, *api.Problem) {
	f.waiting.Add(1)
	defer f.waiting.Add(-1)
	deadline := time.NewTimer(wait)
	defer deadline.Stop()
	for {
		if current.state == nil {
			return nil, current.unavailable
		}
		if current.mark.Generation != after.Generation || current.mark.Number > after.Number {
			return current, nil
		}
		if current.unavailable != nil {
			return nil, current.unavailable
		}
		select {
		case <-current.next:
			current = f.current.Load()
		case <-deadline.C:
			return nil, nil
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// encoded returns the body for a key. The first request encodes it, the others wait for that.
func (p *publication) encoded(kind encodingKey) (body, *api.Problem, error) {
	p.mu.Lock()
	known, made := p.responses[kind]
	if !made {
		known = &encoded{ready: make(chan struct{})}
		if len(p.responses) < responsesMax {
			p.responses[kind] = known
		}
	}
	p.mu.Unlock()
	if made {
		<-known.ready
	} else {
		known.body, known.problem, known.err = p.encode(kind)
		close(known.ready)
	}
	return known.body, known.problem, known.err
}

func (p *publication) encode(kind encodingKey) (body, *api.Problem, error) {
	if !kind.gzip {
		data, problem, err := p.content.encode(kind)
		return body{data: data}, problem, err
	}
	kind.gzip = false
	plain, problem, err := p.encoded(kind)
	if problem != nil || err != nil || len(plain.data) < compressMin {
		return plain, problem, err
	}
	data, err := compress(plain.data)
	return body{data: data, gzip: true}, nil, err
}

// compressMin is the size in bytes from which compressing a body is worth the time, also for the clients that decompress it.
// Most changes are smaller.
const compressMin = 4 << 10

// compressors are reused, because each takes almost a megabyte.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(plain []byte) ([]byte, error) {
	var buffer bytes.Buffer
	writer := compressors.Get().(*gzip.Writer)
	defer compressors.Put(writer)
	writer.Reset(&buffer)
	if _, err := writer.Write(plain); err != nil {
		return nil, fmt.Errorf("cannot compress a response: %w", err)
	}
	if err := writer.Close(); err != nil {
		return nil, fmt.Errorf("cannot compress a response: %w", err)
	}
	return buffer.Bytes(), nil
}
