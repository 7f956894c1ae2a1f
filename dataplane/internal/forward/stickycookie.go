package forward

import (
	"bytes"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/sessions"
	"github.com/stead-io/stead/internal/shardkey"
)

// Values of StickyCookie.SameSite.
const (
	SameSiteLax    = "lax"
	SameSiteStrict = "strict"
	SameSiteNone   = "none"
)

// Values of StickyCookie.Secure.
const (
	// SecureAuto sets Secure if the client uses TLS, or if the other attributes need it.
	SecureAuto   = "auto"
	SecureAlways = "always"
	SecureNever  = "never"
)

// StickyCookie configures the cookie with the key of a client that sent none, in clusters with no-key=sticky. All proxies
// need the same.
type StickyCookie struct {
	// Name of the cookie. Clients that have it under another name get a new key. That of an added service is Name-SERVICE.
	Name string
	// SameSite is SameSiteLax, SameSiteStrict or SameSiteNone: whether browsers send the cookie with requests that other
	// sites cause. SameSiteNone needs Secure.
	SameSite string
	// Secure is SecureAuto, SecureAlways or SecureNever: whether browsers send the cookie only over TLS.
	Secure string
	// Domain makes browsers send the cookie to this domain and all below it. Empty: only to the host that set it.
	Domain string
	// MaxAge is how long browsers keep the cookie, in whole seconds, from when they first get it. 0: until they are closed.
	MaxAge time.Duration
}

// NewStickyCookie returns the defaults.
func NewStickyCookie() StickyCookie {
	return StickyCookie{Name: api.KeyCookie, SameSite: SameSiteLax, Secure: SecureAuto}
}

// of returns the cookie of an added service, or c for an empty name.
func (c StickyCookie) of(added string) StickyCookie {
	c.Name = shardkey.StickyCookie(c.Name, api.Settings{Service: added, Added: added != ""})
	return c
}

// CookieNameMax is the length of the longest name, in bytes.
const CookieNameMax = 128

// Validate returns the first error in the configuration.
func (c StickyCookie) Validate() error {
	if len(c.Name) > CookieNameMax || !wire.IsToken([]byte(c.Name)) {
		return fmt.Errorf("%q is not a valid name for the sticky cookie: it must have 1 to %d letters, digits or any of !#$%%&'*+-.^_`|~", api.Truncate(c.Name), CookieNameMax)
	}
	if c.SameSite != SameSiteLax && c.SameSite != SameSiteStrict && c.SameSite != SameSiteNone {
		return fmt.Errorf("the sticky cookie's SameSite must be %s, %s or %s, not %q", SameSiteLax, SameSiteStrict, SameSiteNone, api.Truncate(c.SameSite))
	}
	if c.Secure != SecureAuto && c.Secure != SecureAlways && c.Secure != SecureNever {
		return fmt.Errorf("the sticky cookie's Secure must be %s, %s or %s, not %q", SecureAuto, SecureAlways, SecureNever, api.Truncate(c.Secure))
	}
	if reason := c.needsSecure(); reason != "" && c.Secure == SecureNever {
		return fmt.Errorf("browsers refuse the sticky cookie without Secure, because %s", reason)
	}
	if c.Domain != "" && hasPrefixFold(c.Name, "__Host-") {
		return fmt.Errorf("browsers refuse the sticky cookie %s with a domain, because its name begins with __Host-", c.Name)
	}
	if c.Domain != "" && !isCookieDomain(c.Domain) {
		return fmt.Errorf("%q is not a valid domain for the sticky cookie: it must be a name such as example.com", api.Truncate(c.Domain))
	}
	if c.MaxAge < 0 || c.MaxAge > DurationMax || c.MaxAge%time.Second != 0 {
		return fmt.Errorf("the sticky cookie's maximum age must be whole seconds, from 0 to %v, not %v", DurationMax, c.MaxAge)
	}
	return nil
}

// needsSecure returns why browsers accept the cookie only with Secure, or "" if they do not insist on it.
func (c StickyCookie) needsSecure() string {
	if c.SameSite == SameSiteNone {
		return "its SameSite is none"
	}
	for _, prefix := range []string{"__Secure-", "__Host-", "__Http-"} {
		if hasPrefixFold(c.Name, prefix) {
			return "its name begins with " + prefix
		}
	}
	return ""
}

// hasPrefixFold ignores the case, as browsers do for the prefixes of cookies' names.
func hasPrefixFold(name, prefix string) bool {
	return len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
}

// isCookieDomain reports whether text is a host name, but not an address. Browsers ignore a dot before it.
func isCookieDomain(text string) bool {
	text = strings.TrimPrefix(text, ".")
	if _, err := netip.ParseAddr(text); err == nil || len(text) > 253 {
		return false
	}
	for label := range strings.SplitSeq(text, ".") {
		if len(label) == 0 || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for _, c := range []byte(label) {
			if !('0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '-' || c == '_') {
				return false
			}
		}
	}
	return true
}

// stickyPolicy is what StickyCookie means for all responses.
type stickyPolicy struct {
	name       string
	begin      string // of the header line, up to the key
	end        string // of the header line
	endSecure  string
	warnShared sync.Once // a service sets the same cookie

	session *stickyPolicy // for the cookie with a session's tag, which has the same attributes
}

// cacheControl keeps caches from giving one client's cookie to others (RFC 9111, section 5.2.2.4).
const cacheControl = "Cache-Control: no-cache=\"set-cookie\"\r\n"

func newStickyPolicy(config StickyCookie) *stickyPolicy {
	p := newCookiePolicy(config)
	config.Name = sessions.CookieName(config.Name)
	p.session = newCookiePolicy(config)
	return p
}

func newCookiePolicy(config StickyCookie) *stickyPolicy {
	attributes := "; Path=/"
	if config.Domain != "" {
		attributes += "; Domain=" + config.Domain
	}
	if config.MaxAge > 0 {
		attributes += "; Max-Age=" + strconv.FormatInt(int64(config.MaxAge/time.Second), 10)
	}
	attributes += "; HttpOnly; SameSite=" + map[string]string{SameSiteLax: "Lax", SameSiteStrict: "Strict", SameSiteNone: "None"}[config.SameSite]
	p := &stickyPolicy{name: config.Name, begin: "Set-Cookie: " + config.Name + "="}
	p.end, p.endSecure = attributes+"\r\n"+cacheControl, attributes+"; Secure\r\n"+cacheControl
	switch {
	case config.Secure == SecureNever:
		p.endSecure = p.end
	case config.Secure == SecureAlways, config.needsSecure() != "":
		p.end = p.endSecure
	}
	return p
}

// appendCookie appends the header lines that give the client its key.
func (p *stickyPolicy) appendCookie(dst, key []byte, secure bool) []byte {
	dst = append(append(dst, p.begin...), key...)
	if secure {
		return append(dst, p.endSecure...)
	}
	return append(dst, p.end...)
}

// removeOthers removes cookies with the name of the sticky cookie from a node's response, and reports whether there were any.
// Otherwise the client's next requests would go to another node. Cookies without a value remain, because services delete
// cookies with them; the client then gets a new key.
func (p *stickyPolicy) removeOthers(head *wire.Response) (found bool) {
	for i := range head.Fields {
		field := &head.Fields[i]
		if field.Kind != wire.Other || !wire.EqualFold(field.Name, "Set-Cookie") {
			continue
		}
		pair, _, _ := bytes.Cut(field.Value, []byte{';'})
		name, value, _ := bytes.Cut(pair, []byte{'='})
		value = bytes.Trim(value, " \t\"")
		if string(bytes.Trim(name, " \t")) == p.name && len(value) > 0 {
			field.Kind, found = wire.Hop, true
		}
	}
	return found
}
