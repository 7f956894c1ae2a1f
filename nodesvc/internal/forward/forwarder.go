// Package forward sends requests from a sidecar to its service, and relays the responses. It owns the connections to the service, and
// the tunnels of connections that have switched protocols. It changes requests and responses as little as HTTP allows.
//
// It does not decide whether a request may pass: the node's guard and the gate come before it.
package forward

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/nodesvc/internal/supervision/suspects"
)

// flushDelay is how long the service may pause within a response whose length is known, before what has arrived is flushed.
const flushDelay = 5 * time.Millisecond

// Forwarder is an http.Handler that sends requests to the service, and relays the responses. It streams both. Its exported fields are
// set before it gets the first request of a client.
type Forwarder struct {
	// SameContext says that the context of requests ends only with the client's request.
	SameContext bool
	// Ends reports whether the service has just ended, and other nodes take over. Nil: it never does.
	Ends func() bool
	// Refused is called when the service has refused a connection, and reports whether other nodes take over. It may be nil.
	Refused func(error) bool
	// Tracker has the keys in progress. It may be nil.
	Tracker *suspects.Tracker
	// Programs knows the program at each address that the gate names. Nil: one service has all keys.
	Programs Programs

	target     upstream.Target // without an address: the gate names one for each request
	names      *resolver.Resolver
	transport  *h1.Transport
	flushDelay time.Duration
	exchanges  sync.Pool // of *exchange, to be used again
}

// Programs are the programs of keys.
type Programs interface {
	// Dial connects to a program by calling dial.
	Dial(ctx context.Context, to upstream.Target, dial func() (net.Conn, error)) (net.Conn, error)
}

// New returns a Forwarder for the service at an address, see ValidateAddress. With an empty address, the gate names one for each request.
func New(address string) *Forwarder {
	names := resolver.New(nil)
	f := &Forwarder{
		names:      names,
		target:     upstream.Target{Address: address},
		flushDelay: flushDelay,
		exchanges:  sync.Pool{New: func() any { return new(exchange) }},
	}
	f.transport = h1.New(h1.Config{
		Dial: func(ctx context.Context, to upstream.Target) (net.Conn, error) {
			if f.Programs != nil {
				return f.Programs.Dial(ctx, to, func() (net.Conn, error) { return dialProgram(ctx, names, to.Address) })
			}
			return dialService(ctx, names, to.Address)
		},
		IdleMax: idleUpstreamMax, IdleTimeout: idleTimeout, CloseAfterError: true,
	})
	return f
}

// Address returns the address of the service.
func (f *Forwarder) Address() string { return f.target.Address }

// Host returns the host for requests that the sidecar itself sends to the service.
func (f *Forwarder) Host() string { return hostFor(f.target.Address) }

// Dial opens a connection to the service that the caller owns.
func (f *Forwarder) Dial(ctx context.Context) (net.Conn, error) {
	return dialService(ctx, f.names, f.target.Address)
}

// Forget closes the connections to a program that has ended.
func (f *Forwarder) Forget(target upstream.Target) { f.transport.Forget(target) }

// Close closes all connections to the service.
func (f *Forwarder) Close() {
	f.transport.Close()
	f.names.Close()
}

// ServeHTTP sends a request to the service. Host, path and query remain as the client has sent them. Upgrade is removed, because
// Tunnels handles it.
func (f *Forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := f.begin(w, r, nil)
	response, err := x.send()
	x.finish(response, err)
}
