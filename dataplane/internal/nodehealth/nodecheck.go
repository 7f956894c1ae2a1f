package nodehealth

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
)

// servedLife is for how long a response or a connection that the server has taken shows that it serves.
const servedLife = 3 * api.LinkCheckInterval

// checkResult is what a round has found out about a node.
type checkResult uint8

const (
	checkUnknown checkResult = iota // the proxy has run out of a resource
	checkPassed
	checkFailed
)

// nodeCheck checks one node, in each round for which the leader asks.
type nodeCheck struct {
	checker *LinkChecker
	to      upstream.Target
	// mayQueue says that the node is any server, whose accept queue may be full. Stead's own nodes always accept connections.
	mayQueue bool

	ctx      context.Context // ends with the check
	cancel   context.CancelFunc
	attempts sync.WaitGroup

	responses, successes uint64                    // how many the node had sent at the beginning of the last round
	servedAt             atomic.Pointer[time.Time] // when its server has last shown that it serves; nil: never
	isAccepted           atomic.Bool               // its machine has accepted a connection since the last result
	queued               atomic.Int32              // connections that its server has not taken yet
}

func (l *LinkChecker) newNodeCheck(ctx context.Context, to upstream.Target) *nodeCheck {
	check := &nodeCheck{checker: l, to: to, mayQueue: l.Routes.Ring().View.Settings.State == api.StateNone}
	check.ctx, check.cancel = context.WithCancel(ctx)
	check.responses, check.successes = l.Nodes.Of(to.Node).Responded()
	return check
}

// end ends the attempts to connect, and waits for them.
func (c *nodeCheck) end() {
	c.cancel()
	c.attempts.Wait()
}

// run returns the result of a round, at the latest when the round ends. A node that has sent a response since the round before needs no
// new connection.
func (c *nodeCheck) run(round context.Context) checkResult {
	responses, successes := c.responses, c.successes
	c.responses, c.successes = c.checker.Nodes.Of(c.to.Node).Responded()
	if c.successes > successes {
		c.servedAt.Store(new(time.Now()))
	}
	if c.responses > responses {
		return checkPassed
	}

	var err error
	if c.queued.Load() == 0 {
		err = c.connect(round)
	}
	isAccepted := c.isAccepted.Swap(false)
	switch {
	case isAccepted:
		return checkPassed
	case isShortage(err):
		return checkUnknown
	case err == nil && c.mayQueue && c.checker.Transports.HasAcknowledged(c.to):
		return checkPassed
	default:
		return checkFailed
	}
}

// connect begins an attempt, and returns its error if it fails within the round. The attempt has as much time as that of a request,
// because a name can have several addresses. If it succeeds late, it counts for a later round.
func (c *nodeCheck) connect(round context.Context) error {
	dialed := make(chan error, 1)
	c.attempts.Go(func() {
		// The dial completes the TLS handshake if it can, because a node logs one that breaks off.
		conn, err := c.checker.Transports.DialNode(transport.OnAccepted(c.ctx, func() { c.isAccepted.Store(true) }), c.to)
		if err != nil {
			dialed <- err
			return
		}
		defer conn.Close()
		dialed <- nil
		if c.mayQueue {
			c.queued.Add(1)
			if awaitServer(c.ctx, conn) {
				c.servedAt.Store(new(time.Now()))
			}
			c.queued.Add(-1)
		}
	})
	select {
	case err := <-dialed:
		return err
	case <-round.Done():
		return nil
	}
}

// isServing reports whether the node's server has just shown that it serves.
func (c *nodeCheck) isServing() bool {
	at := c.servedAt.Load()
	return at != nil && time.Since(*at) < servedLife
}

// isShortage reports whether connecting failed for a reason that has nothing to do with the node's address. EADDRNOTAVAIL has: the
// machine has no address or no port from which to connect to it.
func isShortage(err error) bool { return isLocalError(err) && !errors.Is(err, syscall.EADDRNOTAVAIL) }
