// Package h1 sends requests to nodes over pooled HTTP/1.1 connections.
//
// It owns these connections, framing in both directions, and the decisions when a connection is reused and when a
// request is sent again. It does not own where a request goes: it dials the address it is given, never one that a request
// names. Its invariants: a body that was cut short never looks complete to the node, a connection on which anything
// unexpected arrived is not used again, and a connection that has carried a login serves no other client.
package h1

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/http/upstream"
)

// Config of a Transport.
type Config struct {
	// Dial connects to a node.
	Dial func(context.Context, upstream.Target) (net.Conn, error)
	// IdleMax is how many idle connections are kept per node, and as many again for clients that have logged in.
	IdleMax int
	// IdleTimeout is how long an idle connection is kept. It should be less than the nodes' own idle timeout.
	IdleTimeout time.Duration
	// CloseAfterError has a connection closed after a response with status 500 or more. Some servers, such as uvicorn, close it
	// themselves a moment later without announcing that, and the next request on it would fail.
	CloseAfterError bool
}

// Transport sends requests over pooled connections. It is safe for concurrent use.
type Transport struct {
	Stats upstream.Stats

	config  Config
	ctx     context.Context // of all dialling
	cancel  context.CancelFunc
	cleaner sync.WaitGroup
	used    chan struct{} // closed with the first pool
	useOnce sync.Once

	mu    sync.RWMutex
	pools map[upstream.Target]*pool
}

// New starts a transport.
func New(config Config) *Transport {
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{config: config, ctx: ctx, cancel: cancel, used: make(chan struct{}), pools: make(map[upstream.Target]*pool)}
	t.cleaner.Go(t.closeIdleLoop)
	return t
}

// Close closes all connections, including those in use.
func (t *Transport) Close() {
	t.cancel()
	t.cleaner.Wait()
	for _, p := range t.allPools() {
		p.close()
	}
}

// Forget closes the connections to a target that is gone for good.
func (t *Transport) Forget(to upstream.Target) {
	t.mu.Lock()
	p := t.pools[to]
	delete(t.pools, to)
	t.mu.Unlock()
	if p != nil {
		p.retire()
	}
}

// Send sends a request to a node and returns when the head of the response has arrived. If a reused connection turns out
// to be closed, the request is sent once more, over a new connection, provided that mayRetry allows it. The error is an
// *upstream.Failure.
func (t *Transport) Send(to upstream.Target, r *upstream.Request) (upstream.Response, error) {
	p := t.pool(to)
	for !r.Fresh {
		c := p.get(r.Owner)
		if c == nil {
			break
		}
		failure := c.roundTrip(r)
		if failure != nil && failure.Err == errStale {
			t.Stats.Discards.Add(1)
			c.discard()
			continue
		}
		t.count(r, func(s *upstream.Stats) { s.Reuses.Add(1) })
		if failure == nil {
			return c, nil
		}
		if !mayRetry(failure.Stage, c.written, r.MayResend(), r.Body == nil || r.Body.Replayable()) {
			return nil, failure
		}
		t.count(r, func(s *upstream.Stats) { s.Retries.Add(1) })
		r.Retries++
		break
	}
	c, err := t.dial(p, r)
	if err != nil {
		return nil, &upstream.Failure{Stage: upstream.NotConnected, Err: err}
	}
	if failure := c.roundTrip(r); failure != nil {
		return nil, failure
	}
	return c, nil
}

// IsRefused reports whether a node refuses a new connection, which it does when its process has ended.
func (t *Transport) IsRefused(ctx context.Context, to upstream.Target) bool {
	conn, err := t.config.Dial(ctx, to)
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	_ = conn.Close()
	return false
}

// mayRetry decides whether a request that failed on a reused connection is sent once more, over a new one (RFC 9110,
// section 9.2.2; RFC 9112, section 9.3.1): only if the node most likely closed the idle connection before it saw the
// request, and if running the request twice would do no harm should that guess be wrong. written is how many bytes of the
// request were sent.
func mayRetry(stage upstream.FailureStage, written int64, repeatable, replayable bool) bool {
	return stage == upstream.NoResponse && replayable && (repeatable || written == 0)
}

// count updates the statistics of the transport and of the request's node.
func (t *Transport) count(r *upstream.Request, add func(*upstream.Stats)) {
	add(&t.Stats)
	if r.Stats != nil {
		add(r.Stats)
	}
}

func (t *Transport) dial(p *pool, r *upstream.Request) (*connection, error) {
	deadline := r.SendBy()
	ctx, cancel := context.WithDeadline(t.ctx, r.DialBy())
	defer cancel()
	_ = r.CloseOnCancel(upstream.DialCanceller(cancel))
	socket, err := t.config.Dial(ctx, p.target)
	_ = r.Detach()
	if err != nil {
		t.count(r, func(s *upstream.Stats) { s.ConnectFailures.Add(1) })
		return nil, fmt.Errorf("cannot connect to %s: %w", p.target.Address, err)
	}
	t.count(r, func(s *upstream.Stats) { s.Connects.Add(1) })
	_ = socket.SetDeadline(deadline)
	return p.add(socket)
}

// pool returns the pool for a node, which it creates if necessary.
func (t *Transport) pool(to upstream.Target) *pool {
	t.mu.RLock()
	p := t.pools[to]
	t.mu.RUnlock()
	if p != nil {
		return p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p = t.pools[to]; p == nil {
		p = newPool(to, t.config)
		t.pools[to] = p
		t.useOnce.Do(func() { close(t.used) })
	}
	return p
}

func (t *Transport) allPools() []*pool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	pools := make([]*pool, 0, len(t.pools))
	for _, p := range t.pools {
		pools = append(pools, p)
	}
	return pools
}

// closeIdleLoop closes connections that have been idle for too long, until the transport is closed.
func (t *Transport) closeIdleLoop() {
	select {
	case <-t.used:
	case <-t.ctx.Done():
		return
	}
	ticker := time.NewTicker(t.config.IdleTimeout / 2)
	defer ticker.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case now := <-ticker.C:
			for _, p := range t.allPools() {
				p.closeIdle(now.Add(-t.config.IdleTimeout))
			}
		}
	}
}
