package forward

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/grpcwire"
	"github.com/stead-io/stead/dataplane/internal/h2c"
	"github.com/stead-io/stead/internal/http/upstream"
)

// call is a gRPC call whose status goes into trailers. A call of gRPC-Web is none: it gets a status from the proxy only instead of a
// response.
type call struct {
	clientStreams atomic.Bool // the client has sent a whole message, and may send more
	nodeStreams   atomic.Bool // the response has begun, and is not in the middle of its first message
}

func (c *call) behavesLikeStream() bool { return c.clientStreams.Load() || c.nodeStreams.Load() }

// isNativeGRPC reports whether the value of a Content-Type field is that of gRPC, and not of gRPC-Web.
func isNativeGRPC(value []byte) bool {
	return isMediaType(value, typeGRPC) && !isMediaType(value, typeGRPC+"-")
}

// callType returns the Content-Type of a call of gRPC or gRPC-Web, and otherwise nil.
func (c *clientRequest) callType() []byte {
	value := []byte(c.conn.StreamType())
	if c.hasHead() {
		value = otherField(&c.head.Head, "content-type")
	}
	if !isMediaType(value, typeGRPC) || c.hasHead() && string(c.head.Method) != "POST" { // a cache in front could store the 200 of a GET
		return nil
	}
	return value
}

// beginCall prepares for a request that is a call of gRPC or gRPC-Web.
func (d *delivery) beginCall() {
	if isNativeGRPC(d.client.callType()) {
		d.response.call = new(call)
		d.handler.calls.Add(1)
	}
}

// callLimitGrace is how much longer than its own time limit a gRPC call may take: the service ends it with a status, which
// should reach the client.
const callLimitGrace = 500 * time.Millisecond

// parseCallLimit parses the value of grpc-timeout: at most 8 digits and a unit. It returns 0 if the value is malformed.
func parseCallLimit(text []byte) time.Duration {
	const digitsMax = 8
	last := len(text) - 1
	if last < 1 || last > digitsMax {
		return 0
	}
	number := time.Duration(0)
	for _, c := range text[:last] {
		if c < '0' || c > '9' {
			return 0
		}
		number = 10*number + time.Duration(c-'0')
	}
	units := map[byte]time.Duration{
		'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
	}
	unit := units[text[last]]
	if unit > 0 && number > DurationMax/unit {
		return DurationMax
	}
	return max(number*unit, min(unit, 1)) // a limit of 0 has passed, but is a limit
}

// callExpired reports whether the time limit that a gRPC call has set itself has passed. Services then reset the call, and its
// client may receive that before its own timer fires.
func (w *responseWriter) callExpired() bool {
	return !w.callLimit.IsZero() && !time.Now().Before(w.callLimit)
}

// statusOf returns the status with which a problem ends a call.
func (w *responseWriter) statusOf(problem *api.Problem) grpcwire.Status {
	if w.callExpired() {
		return grpcwire.Status{Code: grpcwire.DeadlineExceeded, Message: "the time limit of the call has passed"}
	}
	message := problem.Error()
	if problem.Next != "" {
		message += "; " + problem.Next
	}
	return grpcwire.Status{Code: grpcwire.CodeOfStatus(problem.Status), Message: message}
}

// writeCallStatus responds to a call with a problem, as "Trailers-Only". Logs and traces get the problem's own status, not the 200.
func (w *responseWriter) writeCallStatus(problem *api.Problem, mediaType []byte) {
	w.status, w.problem = problem.Status, string(problem.Code)
	w.out = append(append(w.out[:0], "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nContent-Type: "...), mediaType...)
	w.out = w.statusOf(problem).Append(append(w.out, "\r\n"...))
	w.out = appendRequestID(w.out, w.requestID)
	w.endHead()
	w.flushOwn()
}

// breakCall records why the response to a call has broken off, and returns the status for the client.
func (w *responseWriter) breakCall(err error) grpcwire.Status {
	w.cutShort = true
	if ending := w.attempt.callEnding(); ending != nil {
		return w.statusOf(ending)
	}
	if errors.Is(err, errMessageTooLarge) || errors.Is(err, upstream.ErrBodyTooLarge) {
		problem := w.client.failed(err)
		w.problem = string(problem.Code)
		return w.statusOf(problem)
	}
	w.bodyError = err
	node := w.attempt.Node.Node
	if w.attempt.abandoned() {
		return w.statusOf(api.NewProblem(api.CodeOwnerTimeout, "node %s is down and does not respond", node))
	}
	if reset, isReset := h2c.ResetCode(err); isReset && !w.callExpired() {
		return grpcwire.Status{Code: grpcwire.CodeOfReset(reset), Message: fmt.Sprintf("node %s has reset the call with %v", node, reset)}
	}
	return w.statusOf(api.NewProblem(api.CodeOwnerFailed, "the connection to node %s broke, or the call was silent for too long", node))
}
