package shardkey

import (
	"bytes"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// StickyCookie returns the name of a service's sticky cookie, from the name that the proxies are configured with. An added service has its
// own, because services on one host would otherwise learn and replace the keys of each other's clients.
func StickyCookie(configured string, service api.Settings) string {
	if service.Added {
		return configured + "-" + service.Service
	}
	return configured
}

// StickyKey returns the key in the cookie that proxies set for clients without a key (no-key=sticky). It returns nil if
// there is none that can be used: the client then needs another cookie. A rule for a cookie would refuse the request
// instead, but a client cannot repair this cookie, and only proxies read it.
//
// Quotes around a key are not part of it. If the client sends several keys, the first one counts, and differ is true.
// Browsers do that if cookies of one name have different domains or paths, always in the same order.
func StickyKey(cookie string, headers Headers) (key []byte, differ bool) {
	EachCookie(cookie, headers, func(value []byte) {
		switch {
		case !isCookieKey(value):
		case key == nil:
			key = value
		default:
			differ = differ || !bytes.Equal(key, value)
		}
	})
	return key, differ
}

// EachCookie calls a function with each value that a request has for a cookie, without quotes.
func EachCookie(cookie string, headers Headers, do func(value []byte)) {
	for i := range headers.Len() {
		name, list := headers.At(i)
		if !wire.EqualFold(name, "Cookie") {
			continue
		}
		for more := true; more; {
			var pair []byte
			pair, list, more = bytes.Cut(list, []byte{';'})
			if name, value, _ := bytes.Cut(pair, []byte{'='}); string(wire.TrimSpace(name)) == cookie {
				do(unquoteCookie(wire.TrimSpace(value)))
			}
		}
	}
}

// unquoteCookie removes the quotes that may surround a cookie's value (RFC 6265, section 4.1.1).
func unquoteCookie(value []byte) []byte {
	if last := len(value) - 1; last > 0 && value[0] == '"' && value[last] == '"' {
		return value[1:last]
	}
	return value
}

func isCookieKey(value []byte) bool {
	for _, c := range value {
		if !inCookieValue(c) {
			return false
		}
	}
	return 0 < len(value) && len(value) <= api.KeyLengthMax
}
