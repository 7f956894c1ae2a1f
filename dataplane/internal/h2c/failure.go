package h2c

import (
	"context"
	"errors"
	"strings"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// ErrHeadTooLarge means that a request was not sent, because its head exceeds what the node has announced.
var ErrHeadTooLarge = errors.New("request header list larger than peer's advertised limit") // as net/http words it

var (
	errTimeout = errors.New("the node did not respond in time")
	errStopped = errors.New("the rest of the request is not needed")
	errEnded   = errors.New("the exchange has ended")
)

// streamError has the fields of net/http's unexported error for a reset stream, whose As method fills them in.
type streamError struct {
	StreamID uint32
	Code     uint32
	Cause    error
}

func (e streamError) Error() string { return "the node reset the stream" }

// ResetCode returns the code with which a stream was reset, if that is the cause of an error.
func ResetCode(err error) (code http2.ErrCode, isReset bool) {
	reset, isReset := errors.AsType[streamError](err)
	return http2.ErrCode(reset.Code), isReset
}

// isUnprocessed reports whether an error shows that the node has not processed the request: it refused the request, or had
// sent GOAWAY before, or the connection had ended before.
func isUnprocessed(err error) bool {
	if code, isReset := ResetCode(err); isReset {
		return code == http2.ErrCodeRefusedStream
	}
	return isGoAway(err) || isConnUnusable(err)
}

// isGoAway reports whether the node had sent GOAWAY before it saw the request. net/http does not export this error.
func isGoAway(err error) bool {
	return err.Error() == "http2: Transport received Server's graceful shutdown GOAWAY"
}

// isConnUnusable reports whether the connection accepted no more requests. net/http does not export these errors.
func isConnUnusable(err error) bool {
	switch err.Error() {
	case "http2: client conn not usable", "http2: client conn is closed", "http2: client conn could not be established":
		return true
	default:
		return false
	}
}

// newFailure converts an error into a failure, and reports whether the request may be sent again.
func (e *exchange) newFailure(err error) (failure *upstream.Failure, retry bool) {
	if strings.Contains(err.Error(), ErrHeadTooLarge.Error()) {
		return &upstream.Failure{Stage: upstream.ClientFailed, Err: ErrHeadTooLarge}, false
	}
	r := e.request
	failure = &upstream.Failure{Stage: e.failureStage(err), Err: err}
	if failure.Stage == upstream.TimedOut || failure.Stage == upstream.NodeDown {
		e.node.closeUnlessShared(e.conn)
	}
	replayable := r.Body == nil || r.Body.Replayable()
	return failure, failure.Stage == upstream.NoResponse && replayable && (isUnprocessed(err) || r.MayResend())
}

func (e *exchange) failureStage(err error) upstream.FailureStage {
	var syntax wire.SyntaxError
	var reset streamError
	switch {
	case e.request.Body != nil && e.request.Body.Err() != nil:
		return upstream.ClientFailed
	case e.cause != nil:
		return upstream.CancelStage(e.cause)
	case errors.Is(context.Cause(e.ctx), errTimeout):
		return upstream.TimedOut
	case isUnprocessed(err):
		return upstream.NoResponse
	case transport.IsCertificateRejected(err):
		return upstream.NotConnected
	case errors.As(err, &syntax), errors.As(err, &reset):
		return upstream.BadResponse
	default:
		return upstream.NoResponse
	}
}
