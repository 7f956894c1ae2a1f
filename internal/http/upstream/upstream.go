package upstream

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// HeadMaxDefault is the default of Request.HeadMax.
const HeadMaxDefault = 64 << 10

// Never is a deadline that does not pass.
var Never = time.Unix(1<<35, 0)

// userTimeoutMax is the longest UserTimeout.
const userTimeoutMax = 20 * time.Second

// UserTimeout returns how long a node may acknowledge no data on a connection before the kernel closes it, given the time
// that the node has to respond. It is shorter, so that a request that was not delivered by then never is: the kernel
// begins to count at its first retransmission.
func UserTimeout(responseTimeout time.Duration) time.Duration {
	return min(responseTimeout*3/4, userTimeoutMax)
}

// Target is where a request goes: a node and its host:port. A connection to one node is never used for another, even if
// that node is now at the same address.
type Target struct {
	Node    api.NodeID
	Address string
}

// Request is a request to a node.
type Request struct {
	// Head is the complete head as it is sent; see AppendRequest.
	Head []byte
	// Body is nil if the request has none.
	Body *Body
	// HeadMax is the longest head of the response, in bytes, that is accepted. 0: HeadMaxDefault.
	HeadMax int
	// HeadOnly means that the response has no body, whatever its head says.
	HeadOnly bool
	// Unfold means that folded header lines (RFC 9112, section 5.2) are accepted in the response. Otherwise it is malformed.
	Unfold bool
	// Repeatable means that the request may run twice: it only reads, or its client has given it an Idempotency-Key. A
	// write is not repeatable because its method is idempotent: if it runs again after another client's write, it undoes
	// that write.
	Repeatable bool
	// SendOnce means that the caller decides whether and where a repeatable request is sent again.
	SendOnce bool
	// Fresh asks for a new connection of HTTP/1.1.
	Fresh bool
	// ExpectContinue means that the head has "Expect: 100-continue"; the body waits for it, at most ContinueTimeout.
	ExpectContinue bool
	// Deadline is for connecting and, unless the body is streamed, for the head of the response. It must be set.
	Deadline time.Time
	// SendTimeout is how long connecting, or sending the head, may take, if that ends before Deadline. 0: until Deadline.
	SendTimeout time.Duration
	// DialTimeout is a shorter limit than SendTimeout for connecting alone. 0: there is none.
	DialTimeout time.Duration
	// ResponseTimeout is how long the node may take to respond once a streamed body has been sent. 0: any time.
	ResponseTimeout time.Duration
	// StreamTimeout is how long a body may make no progress, in either direction. 0: any time.
	StreamTimeout time.Duration
	// AckTimeout is how long the node may acknowledge nothing of a body that is streamed. 0: StreamTimeout.
	AckTimeout time.Duration
	// EndBy is when the request fails even if its bodies make progress. Zero: never.
	EndBy time.Time
	// Client is the client that waits for the response; nil if there is none to notify.
	Client Client
	// Owner is set if the client has logged its connection in, or is doing so. The request then gets a connection that serves no other
	// client afterwards. Nil: the connection is shared.
	Owner *Owner
	// Stats count the request for its node, in addition to the transport's own. Nil: they are not counted.
	Stats *Stats
	// Retries is how often Send has sent the request again.
	Retries int
}

// MayResend reports whether a transport may send the request again although its node may have run it.
func (r *Request) MayResend() bool { return r.Repeatable && !r.SendOnce }

// SendBy returns the deadline for connecting, or for sending the head, if that begins now.
func (r *Request) SendBy() time.Time {
	if r.SendTimeout > 0 {
		if by := time.Now().Add(r.SendTimeout); by.Before(r.Deadline) {
			return by
		}
	}
	return r.Deadline
}

// DialBy returns the deadline for connecting, if that begins now.
func (r *Request) DialBy() time.Time {
	by := r.SendBy()
	if sooner := time.Now().Add(r.DialTimeout); r.DialTimeout > 0 && sooner.Before(by) {
		return sooner
	}
	return by
}

// DeadlineAfter returns the deadline for something that may take as long as timeout from now, but not longer than EndBy. If
// timeout is 0, only EndBy counts.
func (r *Request) DeadlineAfter(timeout time.Duration) time.Time {
	by := Never
	if timeout > 0 {
		by = time.Now().Add(timeout)
	}
	if !r.EndBy.IsZero() && r.EndBy.Before(by) {
		return r.EndBy
	}
	return by
}

// Client is the client's side of a request.
type Client interface {
	// InterruptRead makes a pending read of the request's body, and all later ones, fail: the body is no longer needed.
	InterruptRead()
	// CloseOnCancel sets what to close if the request is cancelled before its response is complete; nil: nothing. It
	// returns why the request has been cancelled already: ErrClientGone, ErrNodeDown, or nil if it has not.
	CloseOnCancel(io.Closer) error
	// Interim forwards an interim response other than 100 and 101. The head is valid during the call.
	Interim(*wire.Response)
}

// Canceller is for Client.CloseOnCancel: a function that cancels a request. A response cannot be given itself, because
// closing it means something else.
type Canceller func(cause error)

// Close cancels the request.
func (cancel Canceller) Close() error {
	cancel(errCancelled)
	return nil
}

// DialCanceller is for Client.CloseOnCancel while a request waits for a connection. A client that disconnects does not cancel
// that: others may wait for the same connection.
type DialCanceller context.CancelFunc

// Close makes connecting fail.
func (cancel DialCanceller) Close() error {
	cancel()
	return nil
}

// CloseOnCancel is the Client's method. It does nothing if there is no Client.
func (r *Request) CloseOnCancel(closer io.Closer) error {
	if r.Client == nil {
		return nil
	}
	return r.Client.CloseOnCancel(closer)
}

// Detach makes it impossible to cancel the request from now on. It returns why the request was cancelled, or nil.
func (r *Request) Detach() error { return r.CloseOnCancel(nil) }

// StopReading stops waiting for the rest of a failed request's body. With retry, the request may be sent again; the body
// is then read on if what was read so far is still buffered.
func (r *Request) StopReading(retry bool) {
	if retry && r.Body.Replayable() || r.Client == nil {
		return
	}
	r.Body.unwanted.Store(true)
	r.Client.InterruptRead()
}

// quietBodyMax is how long to wait for more of the body of a request that has failed, with which it could be sent again.
const quietBodyMax = time.Second

// AbandonQuietBody gives up the rest of a body that the client does not continue to send soon: it may be waiting
// for a response, as in a gRPC stream. The request can then not be sent again. No more happens after stop has returned.
func (r *Request) AbandonQuietBody() (stop func()) {
	if r.Body == nil {
		return func() {}
	}
	abandoned := make(chan struct{})
	timer := time.AfterFunc(quietBodyMax, func() {
		defer close(abandoned)
		r.Body.lost.Store(true)
		r.StopReading(false)
	})
	return func() {
		if !timer.Stop() {
			<-abandoned
		}
	}
}

// CheckHead returns a wire.SyntaxError if the head of the response, of which length bytes have arrived, is too long.
func (r *Request) CheckHead(length int) error {
	headMax := r.HeadMax
	if headMax == 0 {
		headMax = HeadMaxDefault
	}
	if length > headMax {
		return wire.SyntaxError(fmt.Sprintf("the head of the response is longer than %d bytes", headMax))
	}
	return nil
}

// Transport sends requests to nodes.
type Transport interface {
	// Send sends a request and returns when the head of its response has arrived. The error is a *Failure.
	Send(Target, *Request) (Response, error)
}

// Response is a response whose head has arrived. It must be closed.
type Response interface {
	// Head is valid until the first Next.
	Head() *wire.Response
	// Next returns the next bytes of the body, possibly none; they are valid until the following call. After the last
	// ones it returns io.EOF. Any other error means that the response was cut short.
	Next() ([]byte, error)
	// Trailers returns the trailer lines to forward. Call it after Next has returned io.EOF.
	Trailers() []byte
	// Ready reports whether Next returns without waiting for the node.
	Ready() bool
	// Uploaded reports whether the whole request has been sent to the node.
	Uploaded() bool
	// Close ends the request, complete or not. It waits for a pending read of the request's body, unless that was
	// interrupted.
	Close()
}

// Stats count what a transport did. They only rise.
type Stats struct {
	Connects, ConnectFailures, Reuses, Retries, Discards atomic.Uint64
}
