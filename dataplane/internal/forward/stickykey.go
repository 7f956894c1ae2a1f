package forward

import (
	"crypto/rand"
	"encoding/base64"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// stickyKey is the key of a client to whose request no key rule applies, in clusters with no-key=sticky. The client gets it
// in a cookie, in which every proxy finds it from then on; to nodes it is a key like any other.
type stickyKey struct {
	key  []byte   // to be set in the client's cookie; nil: none
	bits [16]byte // of a generated key
	text [22]byte // the bits in base64
}

// generate sets a key of 128 random bits, so that no other client can guess it.
func (k *stickyKey) generate() {
	_, _ = rand.Read(k.bits[:]) // never fails
	base64.RawURLEncoding.Encode(k.text[:], k.bits[:])
	k.key = k.text[:]
}

// stickyKey returns the key in the client's cookie, or else a new one. A request that is routed again keeps its key. If the
// client has several keys, the response sets the one that counts, so that the cookies become equal.
func (r *route) stickyKey() []byte {
	if r.sticky.key != nil {
		return r.sticky.key
	}
	key, differ := shardkey.StickyKey(r.handler.sticky.name, r.client.head)
	switch {
	case key == nil:
		r.sticky.generate()
		return r.sticky.key
	case differ:
		r.sticky.key = key
	}
	return key
}

// appendStickyCookie appends the header lines for the client's cookie, if it has to be set.
func (r *route) appendStickyCookie(dst []byte) []byte {
	if r.sticky.key == nil {
		return dst
	}
	return r.handler.sticky.appendCookie(dst, r.sticky.key, forwarded.ClientUsesTLS(&r.client.head.Head, r.client.forwarding.peer))
}

// protectStickyCookie removes the service's own cookies of the same name from a response. It logs only the first one.
func (r *route) protectStickyCookie(head *wire.Response) {
	sticky := r.handler.sticky
	isInUse := r.ring.View.Settings.NoKey == api.NoKeySticky
	if r.hasSessionCookies() {
		sticky, isInUse = sticky.session, true
	}
	if !isInUse || !sticky.removeOthers(head) {
		return
	}
	sticky.warnShared.Do(func() {
		r.handler.Logger.Warn("the service sets the cookie in which proxies store clients' keys; the proxy removes it from responses: "+
			"rename it in the service, or with --sticky-cookie in all proxies", "cookie", sticky.name, "node", r.node.ID)
	})
}
