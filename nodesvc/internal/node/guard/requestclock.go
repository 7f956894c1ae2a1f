package guard

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

const (
	// clockStartMax limits the random start of a clock, so that it has at most 18 digits.
	clockStartMax = 1 << 58
	// ClockRestart is by how many milliseconds a deadline must differ from the clock to be by that of another process.
	ClockRestart = 24 * 60 * 60 * 1000
	// clockInterval is after how many requests, on average, a proxy that knows the clock gets it again.
	clockInterval = 64
)

// Clock tells how old requests are, by this process's monotonic clock alone: responses carry its time, and proxies
// add how long they wait for the next response. It starts at a random value, so that the time of an earlier process is
// recognized.
type Clock struct {
	origin time.Time
	start  int64 // the clock at origin, in milliseconds
}

// NewClock returns a clock that starts now.
func NewClock() Clock {
	return Clock{origin: time.Now(), start: ClockRestart + rand.Int64N(clockStartMax)}
}

func (c *Clock) now() int64 { return c.start + time.Since(c.origin).Milliseconds() }

// expired reports whether a request has arrived after its proxy stopped waiting for the response. If the proxy should
// learn the clock, expired adds the time to the response's header. A write whose proxy does not know the clock yet may be
// late as well. It counts as expired if the proxy can send it again.
func (c *Clock) expired(response http.Header, request *http.Request) bool {
	now := c.now()
	expires, known := c.expiry(request)
	expired := known && expires < now || !known && isRepeatableWrite(request)
	if !known || expired || rand.IntN(clockInterval) == 0 {
		response.Set(api.HeaderClock, strconv.FormatInt(now, 10))
	}
	return expired
}

// expiry returns when a request's proxy stops waiting, if it has said so by this clock.
func (c *Clock) expiry(request *http.Request) (expires int64, known bool) {
	now := c.now()
	expires, err := strconv.ParseInt(request.Header.Get(api.HeaderExpires), 10, 64)
	return expires, err == nil && now-ClockRestart < expires && expires < now+ClockRestart
}

// patience returns how long a request may wait, so that its proxy still waits for the response: at most limit.
func (c *Clock) patience(request *http.Request, limit time.Duration) time.Duration {
	if expires, known := c.expiry(request); known {
		return min(limit, time.Duration(expires-c.now())*time.Millisecond*3/4)
	}
	return limit
}

// isRepeatableWrite reports whether a request may change something, and is sent again by its proxy if it is refused. A request
// that does not name the node is not from a proxy.
func isRepeatableWrite(r *http.Request) bool {
	return !wire.IsSafeMethod(r.Method) && r.Header.Get(api.HeaderNode) != "" && r.ContentLength >= 0 && r.ContentLength <= endpoint.ShortBodyMax
}
