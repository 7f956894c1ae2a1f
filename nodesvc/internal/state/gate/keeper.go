package gate

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
)

// A Keeper keeps one kind of state of keys.
type Keeper interface {
	// Options returns how the keeper differs from others. The gate asks once.
	Options() Options
	// Begin is called before the slot is held, so it may wait for long: for the key's turn, or for a process. It is also called for
	// requests without a key. A nil Visit says that the request does not concern the keeper.
	Begin(*Request) (Visit, error)
}

// Options are the ways in which keepers differ.
type Options struct {
	// StateInResponse says that the keeper learns of a change only from the final response. Interim responses then wait for that one.
	StateInResponse bool
	// Outlasts is how long a request continues after its client has gone, unless its response has begun.
	Outlasts time.Duration
	// ReleasesEarly says that Settle works without the slot once the response has begun. If all keepers say so, a download does not
	// keep its slot from moving.
	ReleasesEarly bool
	// EndsAtMove says that the state is given up when its slot moves. So no request may keep the slot for more than lastBytesTime then.
	EndsAtMove bool
}

// Request is what keepers know about a request.
type Request struct {
	// HTTP is the request as the service gets it. Visit.Enter may set headers. Its context ends when the client has gone.
	HTTP *http.Request
	// Key is nil if the request has none. Slot has no meaning then.
	Key  []byte
	Slot api.Slot
	// Hold keeps the slot on the node, from before Visit.Enter on. It is nil if the request has no key. The gate releases it.
	Hold *slotaccess.Hold

	// A keeper that runs a service for each key sets these in Begin. Target is where the service listens. Ending is closed when it is to
	// stop, which ends sockets, event streams and polls as a move does. Pace gets each part of the body before the service
	// does, and may hold it back, or break the body off with an *api.Problem. A part may be empty. Pace may be called at the same time as
	// the methods of the Visit, and after them.
	Target upstream.Target
	Ending <-chan struct{}
	Pace   func(part []byte) error
	// Meter may be set in Begin too.
	Meter Meter
}

// A Meter counts a request when the service's response begins to leave, and the bytes of both bodies or of a socket. So it does not count
// an attempt that is repeated. The gate calls it before Visit.Leave, and from several goroutines.
type Meter interface{ Count(requests, in, out int64) }

// IsSafe reports whether the request's method changes nothing (RFC 9110, section 9.2.1), so that it may be sent again.
func (r *Request) IsSafe() bool { return wire.IsSafeMethod(r.HTTP.Method) }

// A Visit is a keeper's part in one request. The gate calls its methods one at a time. Errors should be of type *api.Problem.
//
// The gate also makes visits that do not reach the service, to have a key's last writes replicated: Enter, Settle, Leave(NotSent).
type Visit interface {
	// Enter returns when the key's state is in place. held is a context of nodesvc.Hold. Without a key, it is that of the request.
	Enter(held context.Context) error
	// Head sees the header of the service's final response, or of its 101. It returns how many bytes at the start of the body are
	// for the keeper. The gate removes these bytes, and the fields of StateFields.
	Head(status int, header http.Header) (own int)
	// Settle returns when everything is replicated that the bytes which have arrived may depend on. After an error they are not sent.
	// The first call after Head gets the keeper's bytes: too few if the service has broken off. Settle is called without Head for an
	// interim response, and if there is no response. It must work after held has ended.
	Settle(own []byte) error
	// Replicated reports whether something that the request has changed may be replicated, so that it cannot be undone.
	Replicated() bool
	// Undone returns a channel that is closed when the service's state of the key is replaced. Nil: that never happens.
	Undone() <-chan struct{}
	// LastWrite returns when a change of the key was last replicated. Zero: that is not known.
	LastWrite() time.Time
	// Leave ends the visit. It is called once for each visit that Begin has returned, also if Enter has failed or was not called.
	Leave(Outcome)
}

// Outcome says how a visit has ended.
type Outcome uint8

// The outcomes of a visit.
const (
	NotSent     Outcome = iota // the service has not got the request
	Responded                  // the service's response is released, at least its header
	Failed                     // the client gets an error instead, or has gone
	Interrupted                // the gate has ended a waiting poll because its slot moves
)

// Header fields in which a service describes the state that it returns. Keepers see them, clients do not.
const (
	HeaderState        = "Stead-State"
	HeaderStateLength  = "Stead-State-Length"
	HeaderRecordLength = "Stead-Record-Length"
	HeaderChecksum     = "Stead-State-Checksum"
	HeaderUndone       = "Stead-Undone"
)

// StateFields are the names of these fields.
var StateFields = []string{HeaderState, HeaderStateLength, HeaderRecordLength, HeaderChecksum, HeaderUndone}

// Repeatable is an error of Settle after which the request may succeed at once. The gate sends a safe request without a body to the
// service again. Other clients get the problem.
type Repeatable struct{ *api.Problem }

// Unwrap returns the problem.
func (r Repeatable) Unwrap() error { return r.Problem }

// Unsent is an error of Enter after which the request may succeed if it begins again. The service has not got it, so the gate repeats a
// request of any kind.
type Unsent struct{ *api.Problem }

// Unwrap returns the problem.
func (u Unsent) Unwrap() error { return u.Problem }

// IsEventStream reports whether a response is a stream of server-sent events.
func IsEventStream(header http.Header) bool {
	kind, _, _ := strings.Cut(header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(kind), "text/event-stream")
}
