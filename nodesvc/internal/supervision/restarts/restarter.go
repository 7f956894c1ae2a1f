// Package restarts decides when the service behind a sidecar is restarted, because its memory may have outdated copies of its
// databases. It is a keeper of the gate, and makes requests wait for the new process.
//
// It does not run the process, and knows no files: it asks which keys are outdated.
//
// Invariant: with Config.Caches, a process gets no request for a key that is outdated in its memory.
package restarts

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// Service is the process that is restarted.
type Service interface {
	// Stop returns when the process has ended, and what it has saved is replicated. It must not replicate what the process saves for
	// outdated keys.
	Stop(ctx context.Context)
	// Start starts the process again, so no key is outdated any more. It returns when the process accepts requests, or when it is clear
	// that it does not.
	Start(ctx context.Context)
}

// Files are the databases of the service.
type Files interface {
	// IsOutdated reports whether the process must not get a request for a key, which may be nil. The result can change when the keeper
	// puts the key's files in place.
	IsOutdated(key []byte) bool
	// DueKeys returns the number of outdated keys that need a restart even if no request asks for them.
	DueKeys() uint64
	// AwaitPlaced returns when the files of all served slots are in place.
	AwaitPlaced(ctx context.Context) error
}

// Slots are the slots of the node.
type Slots interface {
	// Served returns how many the node serves. Only Run calls it, four times per second.
	Served() int
	// AwaitMove waits until the slot of a request has moved, or the node has stopped. It returns the error for the request.
	AwaitMove(*gate.Request) error
	// Patience returns a context that ends when a request that waits has to be sent again, see guard.Guard.Patience.
	Patience(*gate.Request) (context.Context, context.CancelFunc)
}

// Config configures a Restarter.
type Config struct {
	// Service is nil if the sidecar has not started the service. The Restarter then only warns.
	Service Service
	Files   Files
	Slots   Slots
	// Keeper is the keeper of the databases.
	Keeper gate.Keeper
	// Caches says that the service is restarted before it gets a key that is outdated. It needs a Service.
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
	r.current.Store(newProcess())
	return r
}

// Total returns the number of restarts.
func (r *Restarter) Total() uint64 { return r.total.Load() }
