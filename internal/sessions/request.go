package sessions

import (
	"bytes"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// Kind is what a request says about its session.
type Kind uint8

// Values of Kind.
const (
	// New means that the request has no session.
	New Kind = iota
	// Untagged means that the request may have a session from before the setting, which the former key rules would find.
	Untagged
	// Tagged means that the request names a node.
	Tagged
)

// Session is the session of a request.
type Session struct {
	Kind Kind
	Tag  Tag
	Node *Node // nil unless the ring has a node with the tag
	// ID is the rest of the header or the target after the tag. A cookie has none.
	ID []byte
}

// CookieName returns the name of the cookie with the tag, for a service whose sticky cookie has a name. The two differ, so that no tag
// ever serves as a key, which many clients would then share.
func CookieName(sticky string) string {
	if rest, isUsual := strings.CutPrefix(sticky, api.KeyCookie); isUsual {
		return "stead-session" + rest
	}
	return sticky + "_session"
}

// Read returns the session of a request. cookie is the result of CookieName.
func (t *Table) Read(request *wire.Request, cookie string) (Session, *api.Problem) {
	switch t.Rule.Source {
	case api.SessionInHeader:
		return t.readHeader(request)
	case api.SessionInLocation:
		return t.readPath(request.Target), nil
	default:
		return t.readCookie(request, cookie), nil
	}
}

// readHeader refuses a repeated header, because the server might use another value than the proxy.
func (t *Table) readHeader(request *wire.Request) (Session, *api.Problem) {
	var value []byte
	count := 0
	for i := range request.Fields {
		if field := &request.Fields[i]; wire.EqualFold(field.Name, t.Rule.Name) {
			value = field.Value
			count++
		}
	}
	switch {
	case count > 1:
		return Session{}, api.NewProblem(api.CodeBadKey, "the header %s is repeated", t.Rule.Name)
	case len(value) == 0:
		return Session{}, nil
	}
	return t.sessionOf(cutValue(value)), nil
}

func (t *Table) readPath(target []byte) Session {
	rest, isBelow := t.cutPrefix(target)
	if !isBelow || len(rest) == 0 || rest[0] == '?' {
		return Session{}
	}
	return t.sessionOf(cutPath(rest))
}

func (t *Table) cutPrefix(target []byte) (rest []byte, found bool) {
	prefix := t.Rule.Name
	if len(target) < len(prefix) || string(target[:len(prefix)]) != prefix {
		return nil, false
	}
	return target[len(prefix):], true
}

func (t *Table) sessionOf(tag Tag, id []byte, isTagged bool) Session {
	if !isTagged {
		return Session{Kind: Untagged}
	}
	return Session{Kind: Tagged, Tag: tag, Node: t.byTag[tag], ID: id}
}

// readCookie prefers the first tag whose node is not gone. A browser sends several if they have different domains, and a new cookie replaces
// only one of them.
func (t *Table) readCookie(request *wire.Request, cookie string) Session {
	found := Session{Kind: Untagged}
	shardkey.EachCookie(cookie, request, func(value []byte) {
		tag, rest, isTag := cutDigits(value)
		if !isTag || len(rest) > 0 {
			return
		}
		if next := t.sessionOf(tag, nil, true); found.Kind != Tagged || found.Node.IsGone() && !next.Node.IsGone() {
			found = next
		}
	})
	return found
}

// Untag removes the tag from the head of a request whose session is Tagged, in place. A cookie stays.
func (t *Table) Untag(head []byte) []byte {
	var tagged, id []byte // both run to the end of the head
	switch t.Rule.Source {
	case api.SessionInLocation:
		_, target, _ := bytes.Cut(head, []byte{' '})
		tagged, _ = t.cutPrefix(target)
		_, id, _ = cutPath(tagged)
	case api.SessionInHeader:
		if begin, end := findValue(head, 0, t.Rule.Name); begin < end {
			tagged = head[begin:]
			_, id, _ = cutValue(tagged)
		}
	}
	return slices.Delete(head, len(head)-len(tagged), len(head)-len(id))
}

// findValue returns where the next header with a name has its value, in the lines of a head that begin after an offset. Without such
// a header, both results are len(head).
func findValue(head []byte, after int, name string) (begin, end int) {
	for {
		length := bytes.IndexByte(head[after:], '\n')
		if length < 0 {
			return len(head), len(head)
		}
		after += length + 1
		colon := after + len(name)
		if colon >= len(head) || head[colon] != ':' || !wire.EqualFold(head[after:colon], name) {
			continue
		}
		line, _, _ := bytes.Cut(head[colon+1:], []byte{'\r'})
		begin = colon + 1
		for len(line) > 0 && (line[0] == ' ' || line[0] == '\t') {
			line, begin = line[1:], begin+1
		}
		return begin, begin + len(wire.TrimSpace(line))
	}
}

// FormerKey returns the key that the former rules find in a request whose session is Untagged, or nil. sticky is the name of the sticky cookie.
// The errors are those of shardkey.Extract, except that a request may lack a key.
func FormerKey(settings *api.Settings, rules []api.KeyRule, request *shardkey.Request, sticky string) (key []byte, err error) {
	if len(rules) > 0 {
		key, _, err = shardkey.Extract(rules, request)
	}
	if err == shardkey.ErrNoKey || err == shardkey.ErrNoAlarmsKey {
		err = nil
	}
	if key == nil && err == nil && settings.NoKey == api.NoKeySticky {
		key, _ = shardkey.StickyKey(sticky, request.Headers)
	}
	return key, err
}
