package guard

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// patienceUnknown is how long a request waits whose proxy has not named its deadline.
	patienceUnknown = 2 * time.Second
	// patienceContinue is the same for one whose proxy delays the body. It sends the body after a second, and cannot repeat it then.
	patienceContinue = 400 * time.Millisecond
)

// Deadline returns when the proxy of a request stops waiting, if it has said so. The proxy's estimate may be a little late.
func (g *Guard) Deadline(r *http.Request) (deadline time.Time, isKnown bool) {
	expires, isKnown := g.Clock.expiry(r)
	if !isKnown {
		return time.Time{}, false
	}
	return time.Now().Add(time.Duration(expires-g.Clock.now()) * time.Millisecond), true
}

// Patience returns a context for a guarded request that has to wait before the service can take it. It ends well before the proxy's
// deadline. The handler then passes [Starting] to [WriteError]. For a request that no proxy has sent, it ends with the request.
func (g *Guard) Patience(r *http.Request) (context.Context, context.CancelFunc) {
	if r.Header.Get(api.HeaderNode) == "" {
		return context.WithCancel(r.Context())
	}
	wait := patienceUnknown
	if deadline, isKnown := g.Deadline(r); isKnown {
		wait = time.Until(deadline) * 3 / 4
	}
	if r.Header.Get("Expect") != "" {
		wait = min(wait, patienceContinue)
	}
	return context.WithTimeout(r.Context(), wait)
}

// Starting is the error for a request that has had no effect, because what serves its key is still starting. The proxy sends it again
// with a new deadline. So no request reaches the service after its proxy has stopped waiting.
type Starting struct {
	// Within is for how long after the request's arrival the proxy does that.
	Within time.Duration
}

func (Starting) Error() string { return "the key's program is starting" }

func (s Starting) respond(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(api.HeaderStarting, strconv.FormatInt(s.Within.Milliseconds(), 10))
	SendAgain(w, r, api.NewProblem(api.CodeSlotMoving, "%v", s))
}
