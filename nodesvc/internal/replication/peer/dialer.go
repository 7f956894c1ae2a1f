package peer

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// A node that cannot be reached is dialled again after redialMin. The delay doubles with each failure, up to redialMax. Each
// delay is shortened by a random part, at most half.
const (
	redialMin = 50 * time.Millisecond
	redialMax = time.Second
)

// dialer keeps one node connected.
type dialer struct {
	manager *Manager
	node    api.NodeID
	failed  *atomic.Bool // of the node
	ctx     context.Context
	stop    context.CancelCauseFunc
	wake    chan struct{} // holds one, after the target has changed
	// unreached is set from the start of an attempt until the node's machine accepts a connection.
	unreached atomic.Bool

	mu      sync.Mutex
	address string
	up      bool
	cancel  context.CancelCauseFunc // ends the attempt, or the connection, to address; nil: there is none
}

func newDialer(manager *Manager, node api.NodeID, failed *atomic.Bool) *dialer {
	ctx, stop := context.WithCancelCause(manager.ctx)
	return &dialer{manager: manager, node: node, failed: failed, ctx: ctx, stop: stop, wake: make(chan struct{}, 1)}
}

// setTarget sets the node's address, and whether to dial it. A connection to another address is closed. One to a node that is
// reported as down is not: it may prove the report wrong.
func (d *dialer) setTarget(address string, up bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if address == d.address && up == d.up {
		return
	}
	if address != d.address && d.cancel != nil {
		d.cancel(errAddressChanged)
	}
	d.address, d.up = address, up
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// run dials the node and serves the connection, again and again until stop is called.
func (d *dialer) run() {
	defer d.stop(nil)
	delay := redialMin
	for d.ctx.Err() == nil {
		ctx, address, up := d.beginAttempt()
		d.unreached.Store(up)
		if !up {
			d.wait(nil)
			delay = redialMin
			continue
		}
		began := time.Now()
		err := d.manager.serveDialled(ctx, d.node, address, func() { d.unreached.Store(false) })
		d.endAttempt()
		d.logFailure(err, delay)
		if err == nil && time.Since(began) > redialMax {
			delay = redialMin
		}
		if d.pause(delay) {
			delay = redialMin
		} else {
			delay = min(2*delay, redialMax)
		}
	}
}

// beginAttempt returns the address to dial, and a context that ends with the attempt. up is false if the node is not to be
// dialled.
func (d *dialer) beginAttempt() (ctx context.Context, address string, up bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.up {
		return nil, "", false
	}
	select {
	case <-d.wake: // this attempt is for the newest target
	default:
	}
	ctx, d.cancel = context.WithCancelCause(d.ctx)
	return ctx, d.address, true
}

func (d *dialer) endAttempt() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel(nil)
	d.cancel = nil
}

// logFailure logs a failure: the first in a row as a warning, the others at level debug.
func (d *dialer) logFailure(err error, delay time.Duration) {
	if err == nil || d.ctx.Err() != nil {
		return
	}
	d.failed.Store(true)
	log := d.manager.config.Logger.Debug
	if delay == redialMin {
		log = d.manager.config.Logger.Warn
	}
	log("cannot connect to another node", "peer", string(d.node), "error", err)
}

// pause waits for a random part of delay, at least half. It returns true at once if the target changes.
func (d *dialer) pause(delay time.Duration) (changed bool) {
	timer := time.NewTimer(delay - rand.N(delay/2))
	defer timer.Stop()
	return d.wait(timer.C)
}

func (d *dialer) wait(timeout <-chan time.Time) (changed bool) {
	select {
	case <-d.wake:
		return true
	case <-timeout:
	case <-d.ctx.Done():
	}
	return false
}
