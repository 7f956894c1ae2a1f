// Package directlink makes the links with which clients transfer large bodies directly from and to a node. A link is the URL of the
// client's own request with a token in its query.
//
// Its invariants: a token is valid for one method, path and query, for a short time, and only at the process that made it, which alone
// has the key. What the token holds is encrypted.
package directlink

import (
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/linktoken"
)

const (
	// Lifetime is how long a client may take to follow a link. The transfer itself may take longer.
	Lifetime = time.Minute
	// keyLifetime is after how long a key is replaced. Links that were made with it stay valid.
	keyLifetime = time.Hour
	// keysKept is how many keys are kept. They recognize links that have expired: programs may return to one when they resume a
	// download.
	keysKept = 12
	// parameter is the name of the token in the query.
	parameter = "stead-token="
)

// Errors of this package.
var (
	ErrTooLong = linktoken.ErrTooLong
	ErrInvalid = errors.New("the link is not valid for this request, or no longer")
	ErrExpired = errors.New("the link has expired")
)

// Request is the request that a client has sent to a proxy, and may send again to the node. Its Expires counts from the Maker's start.
type Request = linktoken.Request

// Maker makes links, and opens them again. It is safe for concurrent use.
type Maker struct {
	started time.Time // with its monotonic clock: changes of the host's time do not matter

	mu     sync.Mutex
	keys   [keysKept]cipher.AEAD // by their number modulo keysKept; nil before there are as many
	number int                   // of the current key
	since  time.Time
}

// NewMaker returns a Maker with a new key.
func NewMaker() *Maker {
	m := &Maker{started: time.Now()}
	m.renewKey(m.started)
	return m
}

// renewKey replaces the oldest key. The caller holds mu.
func (m *Maker) renewKey(now time.Time) {
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	m.number, m.since = m.number+1, now
	m.keys[m.number%len(m.keys)] = linktoken.NewKey(key)
}

// current returns the key for new links, and its place.
func (m *Maker) current(now time.Time) (key cipher.AEAD, place byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.since) > keyLifetime {
		m.renewKey(now)
	}
	place = byte(m.number % len(m.keys))
	return m.keys[place], place
}

func (m *Maker) keyAt(place byte) cipher.AEAD {
	m.mu.Lock()
	defer m.mu.Unlock()
	if int(place) >= len(m.keys) {
		return nil
	}
	return m.keys[place]
}

// Seal returns the target of a link for the request: its own, with a token.
func (m *Maker) Seal(r Request) (target string, err error) {
	now := time.Now()
	r.Expires = now.Sub(m.started).Milliseconds() + Lifetime.Milliseconds()
	key, place := m.current(now)
	return linktoken.Add(r.Target, parameter, r.Seal(key, []byte{place}))
}

// Open returns the request for which a link was made, if that has the method and the link's path and query. Clients and balancers may
// write them in another form that means the same. With ErrExpired it returns the request, too.
func (m *Maker) Open(method, target string) (Request, error) {
	target, sealed, found := linktoken.Cut(target, parameter)
	if !found {
		return Request{}, ErrInvalid
	}
	key := m.keyAt(sealed[0])
	if key == nil {
		return Request{}, ErrInvalid
	}
	r, isValid := linktoken.Open(key, sealed[1:])
	if !isValid || !r.IsFor(method, target) {
		return Request{}, ErrInvalid
	}
	if time.Since(m.started).Milliseconds() > r.Expires {
		return r, ErrExpired
	}
	return r, nil
}
