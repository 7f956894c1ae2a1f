package public

import (
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/linktoken"
)

// A link is the URL of the client's own request with a token in its query. A token is valid for one method, path and query, for a short
// time, and only at the process that made it, which alone has the key. What the token holds is encrypted.

const (
	// linkLifetime is how long a client may take to follow a link. The transfer itself may take longer.
	linkLifetime = time.Minute
	// keyLifetime is after how long a key is replaced. Links that were made with it stay valid.
	keyLifetime = time.Hour
	// keysKept is how many keys are kept. They recognize links that have expired: programs may return to one when they resume a
	// download.
	keysKept = 12
	// linkParameter is the name of the token in the query.
	linkParameter = "stead-token="
)

var (
	errLinkInvalid = errors.New("the link is not valid for this request, or no longer")
	errLinkExpired = errors.New("the link has expired")
)

// linkMaker makes links, and opens them again. It is safe for concurrent use. The Expires of a request counts from its start.
type linkMaker struct {
	started time.Time // with its monotonic clock: changes of the host's time do not matter

	mu     sync.Mutex
	keys   [keysKept]cipher.AEAD // by their number modulo keysKept; nil before there are as many
	number int                   // of the current key
	since  time.Time
}

// newLinkMaker returns a linkMaker with a new key.
func newLinkMaker() *linkMaker {
	m := &linkMaker{started: time.Now()}
	m.renewKey(m.started)
	return m
}

// renewKey replaces the oldest key. The caller holds mu.
func (m *linkMaker) renewKey(now time.Time) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	m.number, m.since = m.number+1, now
	m.keys[m.number%len(m.keys)] = linktoken.NewKey(key)
}

// current returns the key for new links, and its place.
func (m *linkMaker) current(now time.Time) (key cipher.AEAD, place byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.since) > keyLifetime {
		m.renewKey(now)
	}
	place = byte(m.number % len(m.keys))
	return m.keys[place], place
}

func (m *linkMaker) keyAt(place byte) cipher.AEAD {
	m.mu.Lock()
	defer m.mu.Unlock()
	if int(place) >= len(m.keys) {
		return nil
	}
	return m.keys[place]
}

// seal returns the target of a link for the request: its own, with a token.
func (m *linkMaker) seal(r linktoken.Request) (target string, err error) {
	now := time.Now()
	r.Expires = now.Sub(m.started).Milliseconds() + linkLifetime.Milliseconds()
	key, place := m.current(now)
	return linktoken.Add(r.Target, linkParameter, r.Seal(key, []byte{place}))
}

// open returns the request for which a link was made, if that has the method and the link's path and query. Clients and balancers may
// write them in another form that means the same. With errLinkExpired it returns the request, too.
func (m *linkMaker) open(method, target string) (linktoken.Request, error) {
	target, sealed, found := linktoken.Cut(target, linkParameter)
	if !found {
		return linktoken.Request{}, errLinkInvalid
	}
	key := m.keyAt(sealed[0])
	if key == nil {
		return linktoken.Request{}, errLinkInvalid
	}
	r, isValid := linktoken.Open(key, sealed[1:])
	if !isValid || !r.IsFor(method, target) {
		return linktoken.Request{}, errLinkInvalid
	}
	if time.Since(m.started).Milliseconds() > r.Expires {
		return r, errLinkExpired
	}
	return r, nil
}
