package dataplane

import (
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
)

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
	if unit > 0 && number > durationMax/unit {
		return durationMax
	}
	return max(number*unit, min(unit, 1)) // a limit of 0 has passed, but is a limit
}

// callExpiredFields are the status of a gRPC call whose time limit has passed: DEADLINE_EXCEEDED.
const callExpiredFields = "Grpc-Status: 4\r\nGrpc-Message: the time limit of the call has passed\r\n"

// nodeDownFields are the status of a gRPC call whose node is down and does not respond: UNAVAILABLE.
const nodeDownFields = "Grpc-Status: 14\r\nGrpc-Message: the node is down and does not respond\r\n"

// callStatus returns the trailers that end a gRPC call whose response is incomplete; empty: it is cut off.
func (w *responseWriter) callStatus() string {
	switch {
	case w.callExpired():
		return callExpiredFields
	case w.isCall && w.attempt.abandoned():
		return nodeDownFields
	default:
		return ""
	}
}

// callExpired reports whether the time limit that a gRPC call has set itself has passed. Services then reset the call, and its
// client may receive that before its own timer fires.
func (w *responseWriter) callExpired() bool {
	return !w.callLimit.IsZero() && !time.Now().Before(w.callLimit)
}

// writeCallExpired responds to a gRPC call whose time limit has passed. The problem is for logs and traces.
func (w *responseWriter) writeCallExpired(problem *api.Problem) {
	w.status, w.problem = http.StatusOK, string(problem.Code)
	w.out = append(w.out[:0], "HTTP/1.1 200 OK\r\nContent-Type: application/grpc\r\nContent-Length: 0\r\n"...)
	w.out = appendRequestID(append(w.out, callExpiredFields...), w.requestID)
	w.endHead()
	if w.flush() != nil {
		w.cutShort = true
		w.conn.DisableKeepAlive()
	}
}
