// Package endpoint has what the handlers of a node and of its features share: the row in the table of requests about keys, and how
// they respond. It does not check callers: nodesvc does, before it calls a handler.
package endpoint

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/stead-io/stead/api"
)

// ShortBodyMax is the length, in bytes, up to which proxies keep the body of every request, and send it at once.
const ShortBodyMax = 64 << 10

// KeyRoute is a request below api.NodeKeysPath.
type KeyRoute struct {
	Method, Name string
	Serve        KeyFunc
	ForNodes     bool // other nodes may send it too, for their services
}

// KeyFunc serves a request. It returns an error only before it has begun to respond.
type KeyFunc = func(http.ResponseWriter, *http.Request) error

// WriteJSON responds with a value.
func WriteJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(value)
}

// ProblemOf returns the problem that err wraps, or else a new one with its text.
func ProblemOf(err error) *api.Problem {
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		return problem
	}
	return api.NewProblem(api.CodeInternal, "%v", err)
}

// Draining is the problem of a request that a node refuses because it is leaving.
func Draining() *api.Problem {
	return api.NewProblem(api.CodeDraining, "the node is leaving")
}

// NoRing is the problem of a request that needs a ring before the node has one.
func NoRing() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
}

// RespondBeforeBody makes net/http send the response at once. Otherwise, it first reads the rest of the request's body, which a
// client may not send before it has a response. A short body is on its way, so net/http may read it.
//
// The connection is closed after such a response: if net/http reads the rest of the body then, it may break off the next
// request on the connection.
func RespondBeforeBody(w http.ResponseWriter, r *http.Request) {
	if 0 <= r.ContentLength && r.ContentLength <= ShortBodyMax || r.ProtoMajor != 1 {
		return
	}
	if http.NewResponseController(w).EnableFullDuplex() == nil {
		w.Header().Set("Connection", "close")
	}
}

// UnwrapTo returns the first T among a ResponseWriter and those that it wraps. http.ResponseController finds the same one.
func UnwrapTo[T any](w http.ResponseWriter) (T, bool) {
	for {
		found, ok := w.(T)
		wrapper, isWrapper := w.(interface{ Unwrap() http.ResponseWriter })
		if ok || !isWrapper {
			return found, ok
		}
		w = wrapper.Unwrap()
	}
}

// NotRegistered is the response to a request that needs a node which the control plane has accepted.
func NotRegistered() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "the node has not registered yet")
}
