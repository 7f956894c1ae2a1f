package forward

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// Limits on retries.
const (
	// redirectsMax is how many 421 responses in a row are followed without a newer ring.
	redirectsMax = 3
	// misdirectedDelay is how long to wait for a newer ring before retrying the same node: the node's ring may have been
	// out of date, not the proxy's.
	misdirectedDelay = 250 * time.Millisecond
	// EndingDelay is how long to wait until a node that broke a connection refuses new ones. When a process is killed, its
	// kernel closes the connections first, and some milliseconds later the port.
	EndingDelay = 100 * time.Millisecond
)

// retryState decides, for one request, whether and where it is sent again.
type retryState struct {
	redial
	handler  *Handler
	client   *clientRequest
	route    *route
	delivery *delivery

	redirects int  // 421 responses followed since the ring changed
	expired   bool // a node refused the request because of its deadline
}

func (x *exchange) newRetryState() retryState {
	return retryState{
		redial:  redial{to: &x.route.destination, sender: &x.delivery, deadline: &x.delivery.deadline},
		handler: x.handler, client: &x.client, route: &x.route, delivery: &x.delivery,
	}
}

// retryAfterError returns nil if a request that got no response may be sent again: only if nothing of it was sent, or if it
// is repeatable and its node seems to have ended.
func (s *retryState) retryAfterError(err error) *api.Problem {
	if ending := s.delivery.response.attempt.callEnding(); ending != nil {
		return ending
	}
	var failure *upstream.Failure
	if !errors.As(err, &failure) {
		return upstreamError(api.CodeOwnerFailed, "node %s: %v", s.route.node.ID, err)
	}
	s.handler.Health.LogCertificateError(s.route.node.ID, failure.Err)
	if s.route.cache.tier != nil && s.leavesBrokenCache(failure) {
		return s.retryNextCache()
	}
	switch stage := nodeconns.FailureStage(err); stage {
	case upstream.NotConnected:
		return s.retryConnect()
	case upstream.NodeDown:
		return s.retryElsewhere()
	case upstream.TimedOut:
		return upstreamError(api.CodeOwnerTimeout, "node %s did not respond in time", s.route.node.ID)
	case upstream.ClientFailed:
		return s.client.failed(failure.Err)
	case upstream.ClientGone:
		return s.client.gone("the client closed its side of the connection before the response")
	default:
		if s.delivery.recordInvalidResponse(failure.Err) {
			return upstreamError(api.CodeOwnerFailed, "node %s sent an invalid response: %s", s.route.node.ID, s.delivery.response.fault)
		}
		s.handler.Logger.Debug("node sent no valid response", "node", s.route.node.ID, "error", failure.Err)
		if stage == upstream.NoResponse && s.delivery.mayRepeat() && s.hasEnded(s.target) {
			return s.retryConnect()
		}
		return upstreamError(api.CodeOwnerFailed, "node %s closed the connection before a complete response", s.route.node.ID)
	}
}

// mayRepeat reports whether a request that a node may have run can be sent again.
func (d *delivery) mayRepeat() bool {
	return d.request.Repeatable && !d.bodyLost() && d.route.cache.sends < cacheSendsMax
}

// hasEnded reports whether a node that broke the connection has ended: it refuses connections soon after. The first attempt is early,
// because a supervisor may start the next process at once.
func (s *retryState) hasEnded(to upstream.Target) bool {
	ctx, cancel := context.WithDeadline(context.Background(), s.delivery.deadline)
	defer cancel()
	for _, delay := range [...]time.Duration{EndingDelay / 10, EndingDelay} {
		if !s.wait(delay, nil) {
			return false
		}
		if s.handler.Transports.H1.IsRefused(ctx, to) {
			return true
		}
	}
	return false
}

// retryElsewhere routes a request again whose node is down. If it must not run twice, it fails: the node may have run it.
func (s *retryState) retryElsewhere() *api.Problem {
	if !s.delivery.mayRepeat() {
		return upstreamError(api.CodeOwnerTimeout, "node %s is down and does not respond", s.route.node.ID)
	}
	return s.delivery.reroute()
}

// reroute routes the request by the current ring. That fails if new key rules need the body, which has been sent already.
func (d *delivery) reroute() *api.Problem {
	problem := d.route.find()
	if problem == shardkey.ErrNeedsBody {
		return d.route.slotMoving("the key rules changed while the request was being sent")
	}
	return problem
}

// retryMisdirected decides where to send a request whose node does not hold the slot: to the owner that the node names, if
// the node knows a higher epoch than this proxy, and otherwise by a newer ring.
func (s *retryState) retryMisdirected(response upstream.Response) *api.Problem {
	s.handler.metrics.misdirected.Add(1)
	s.delivery.nodeStats.Misdirected.Add(1)
	s.delivery.misdirected++
	owner, redirected := s.redirectTarget(response.Head())
	first := !s.expired && steadField(&response.Head().Head, api.HeaderClock) != nil
	s.expired = s.expired || first
	s.delivery.closeRefused(response)
	switch {
	case s.delivery.bodyLost():
		return s.route.slotMoving("its body is too long to be sent again, or the client waits for a response before it sends the rest")
	case s.route.cache.tier != nil && s.route.cache.node != s.route.cache.tier.Primary(s.route.headers.Slot): // it serves only its own slots
		s.route.cache.copies = 1
		return s.retryNextCache()
	case redirected:
		s.route.node = owner
		return nil
	case first: // the node's clock is known now
		return nil
	}
	if !s.waitForRing(misdirectedDelay) {
		return s.route.slotMoving("no newer ring arrived in time")
	}
	previous := s.route.ring
	problem := s.delivery.reroute()
	if s.route.ring != previous {
		s.redirects = 0
	}
	return problem
}

// retryStarting has a request sent again that has waited in its node for the program of its key. The node has not passed it on, so its
// deadline can begin again. No attempt begins just before the last deadline: it could time out, as if it had been applied.
func (s *retryState) retryStarting(response upstream.Response) *api.Problem {
	milliseconds, _ := parseEpoch(steadField(&response.Head().Head, api.HeaderStarting)) // a number, like an epoch
	s.delivery.closeRefused(response)
	config, now := s.handler.limits.Load(), time.Now()
	waited := now.Sub(s.client.started)
	isRenewed := waited.Milliseconds() < int64(milliseconds) && waited < config.LongRunningTimeout
	if isRenewed {
		s.delivery.setDeadlines(config, now)
	}
	if s.delivery.bodyLost() || !isRenewed && s.delivery.deadline.Sub(now) < config.Deadline/4 || !s.wait(time.Millisecond, nil) {
		return api.NewProblem(api.CodeSlotMoving, "the key's program is still starting; the request was not passed on")
	}
	return s.delivery.reroute()
}

// closeRefused ends a request that its node refused. If the client sends the rest of the body soon, it can be sent again.
func (d *delivery) closeRefused(response upstream.Response) {
	stopWaiting := d.request.AbandonQuietBody()
	response.Close()
	stopWaiting()
}

// bodyLost reports whether the request cannot be sent again, because a part of its body is no longer buffered.
func (d *delivery) bodyLost() bool { return d.request.Body != nil && !d.body.Replayable() }

// redirectTarget returns the owner that a 421 names, if its epoch is higher than the one the request was sent with; the
// request then takes that epoch. Only nodes in this proxy's own ring are accepted.
func (s *retryState) redirectTarget(head *wire.Response) (ring.Node, bool) {
	epoch, ok := parseEpoch(steadField(&head.Head, api.HeaderEpoch))
	owner := steadField(&head.Head, api.HeaderOwner)
	if !ok || epoch <= s.route.headers.Epoch || len(owner) == 0 || s.redirects == redirectsMax {
		return ring.Node{}, false
	}
	table := s.handler.Routes.Ring().View.Table
	node, listed := table.Node(table.IndexOf(api.NodeID(owner)))
	if !listed || node.Status == ring.StatusDown {
		return ring.Node{}, false
	}
	s.redirects++
	s.route.headers.Epoch = epoch
	return node, true
}

// steadField returns the value of a Stead-* field, or nil.
func steadField(head *wire.Head, name string) []byte {
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.Stead && wire.EqualFold(field.Name, name) {
			return field.Value
		}
	}
	return nil
}

// parseEpoch parses a decimal epoch of at most 18 digits, which cannot overflow.
func parseEpoch(text []byte) (epoch api.Epoch, ok bool) {
	if len(text) == 0 || len(text) > 18 {
		return 0, false
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		epoch = epoch*10 + api.Epoch(c-'0')
	}
	return epoch, true
}
