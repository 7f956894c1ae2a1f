// Package restarts decides when the service behind a sidecar is restarted, because its memory may have outdated copies of its
// databases. It is a keeper of the gate, and makes requests wait for the new process.
//
// It does not run the process, and knows no files: only state numbers, which grow whenever the sidecar changes the files of a key.
//
// Invariant: with Config.Caches, a process gets no request for a key whose state number is higher than the highest at its start.
package restarts

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/gate"
)

// Service is the process that is restarted.
type Service interface {
	// Stop returns when the process has ended, and what it has saved is replicated. It must not replicate what the process saves for
	// keys whose state number is higher than known.
	Stop(ctx context.Context, known uint64)
	// Start starts the process again; known is the highest state number now. It returns when the process accepts requests, or when it
	// is clear that it does not.
	Start(ctx context.Context, known uint64)
}

// Files are the databases of the service.
type Files interface {
	// State returns the highest state number so far.
	State() uint64
	// StateOf puts the files of a request's key in place, and returns its state number. It holds the slot only for that.
	StateOf(*gate.Request) (uint64, error)
	// AwaitPlaced returns when the files of all served slots are in place.
	AwaitPlaced(ctx context.Context) error
}

// Slots are the slots of the node.
type Slots interface {
	// Served returns how many the node serves. Only Run calls it, four times per second.
	Served() int
	// AwaitMove waits until the slot of a request has moved, or the node has stopped. It returns the error for the request.
	AwaitMove(*gate.Request) error
}

// Config configures a Restarter.
type Config struct {
	// Service is nil if the sidecar has not started the service. The Restarter then only warns.
	Service Service
	Files   Files
	Slots   Slots
	// Keeper is the keeper of the databases. Its visits have a method State, which returns the state number of their key.
	Keeper gate.Keeper
	// Caches says that the service must not get a key whose files have changed since its start. It needs a Service.
	Caches bool
	// Grace is how long the process continues after a socket has closed, to save what it got there.
	Grace time.Duration
	// Stopping is closed when the sidecar stops. No restart begins after that.
	Stopping <-chan struct{}
	Logger   *slog.Logger
}

// Restarter restarts a service. Its methods are safe for concurrent use.
type Restarter struct {
	config  Config
	current atomic.Pointer[process]
	done    chan struct{} // closed when Run has returned
	total   atomic.Uint64
}

// New returns a Restarter. Call it before the service starts for the first time.
func New(config Config) *Restarter {
	r := &Restarter{config: config, done: make(chan struct{})}
	r.current.Store(newProcess(config.Files.State()))
	return r
}

// Total returns the number of restarts.
func (r *Restarter) Total() uint64 { return r.total.Load() }

// process is the time from one start of the service to the next. Its channels are closed in the order of the fields.
type process struct {
	known uint64 // the highest state number at its start

	wanted   chan struct{} // a request waits for its end; not always closed
	ending   chan struct{} // it gets no more requests, and its sockets end
	drained  chan struct{} // its requests have ended; may come after stopped
	stopped  chan struct{} // it gets SIGTERM
	replaced chan struct{} // the next one accepts requests

	want    sync.Once
	emptied sync.Map // the keys for which it has failed because it keeps a deleted database open

	mu      sync.Mutex // also held while ending is closed
	running int        // requests
}

func newProcess(known uint64) *process {
	return &process{
		known: known, wanted: make(chan struct{}), ending: make(chan struct{}),
		drained: make(chan struct{}), stopped: make(chan struct{}), replaced: make(chan struct{}),
	}
}

// wantEnd asks for a restart.
func (p *process) wantEnd() { p.want.Do(func() { close(p.wanted) }) }

// admit counts a request as running, unless the process gets no more. The request calls leave later.
func (p *process) admit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if chans.IsClosed(p.ending) {
		return false
	}
	p.running++
	return true
}

func (p *process) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running--; p.running == 0 && chans.IsClosed(p.ending) {
		close(p.drained)
	}
}

// end admits no more requests.
func (p *process) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.ending)
	if p.running == 0 {
		close(p.drained)
	}
}
