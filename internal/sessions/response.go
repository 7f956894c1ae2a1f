package sessions

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// Tag puts a node's tag before each id that the head of its response issues, and returns the longer head. Each line must end in CRLF.
func (t *Table) Tag(head []byte, tag Tag, request *wire.Request) []byte {
	switch t.Rule.Source {
	case api.SessionInHeader:
		return tagHeaders(head, t.Rule.Name, tag)
	case api.SessionInLocation:
		return t.tagLocations(t.tagLocations(head, "Location", tag, request), "Content-Location", tag, request)
	default:
		return head
	}
}

func tagHeaders(head []byte, name string, tag Tag) []byte {
	var mark [len(tag) + 1]byte
	mark[copy(mark[:], tag[:])] = separator
	for begin, end := findValue(head, 0, name); begin < len(head); begin, end = findValue(head, begin, name) {
		if begin < end {
			head = slices.Insert(head, begin, mark[:]...)
		}
	}
	return head
}

func (t *Table) tagLocations(head []byte, name string, tag Tag, request *wire.Request) []byte {
	for begin, end := findValue(head, 0, name); begin < len(head); begin, end = findValue(head, begin, name) {
		origin, target := splitReference(string(head[begin:end]), request)
		id, isBelow := t.cutPrefix([]byte(target))
		if !isBelow || !beginsWithID(id) || t.sessionOf(cutPath(id)).Node != nil { // a server can have a tagged URL from a query or a body
			continue
		}
		head = slices.Replace(head, begin, end, []byte(origin+t.Rule.Name+tag.String()+string(separator)+string(id))...)
	}
	return head
}

// splitReference returns scheme and host of a URL as they are written, and the rest, which begins with an absolute path. The rest is empty
// if the URL leads to another site, or has no path.
func splitReference(reference string, request *wire.Request) (origin, target string) {
	before, after, hasHost := strings.Cut(reference, "//")
	hasHost = hasHost && (before == "" || strings.IndexAny(before, ":/?#") == len(before)-1 && strings.HasSuffix(before, ":"))
	switch {
	case hasHost:
		end := strings.IndexAny(after, "/?#")
		if end < 0 || !isOwnHost(after[:end], request) {
			return "", ""
		}
		return before + "//" + after[:end], after[end:]
	case strings.HasPrefix(reference, "/"):
		return "", reference
	default:
		return "", resolve(reference, request.Target)
	}
}

// resolve returns the absolute path to which a relative one leads (RFC 3986, section 5.2), with its query and fragment.
func resolve(reference string, target []byte) string {
	base, errBase := url.ParseRequestURI(string(target))
	relative, err := url.Parse(reference)
	if errBase != nil || err != nil || relative.Scheme != "" || relative.Path == "" {
		return ""
	}
	path := base.ResolveReference(relative).EscapedPath()
	if end := strings.IndexAny(reference, "?#"); end >= 0 {
		return path + reference[end:]
	}
	return path
}

// isOwnHost reports whether the client has asked for a host, here or at a gateway in front of the proxy.
func isOwnHost(host string, request *wire.Request) bool {
	if isSameHost(host, string(request.Host)) {
		return true
	}
	for _, field := range request.Fields {
		if !wire.EqualFold(field.Name, "X-Forwarded-Host") && !wire.EqualFold(field.Name, "Forwarded") {
			continue
		}
		for element := range bytes.FieldsFuncSeq(field.Value, func(c rune) bool { return c == ',' || c == ';' || c == ' ' }) {
			if isSameHost(host, strings.Trim(strings.TrimPrefix(strings.ToLower(string(element)), "host="), `"`)) {
				return true
			}
		}
	}
	return false
}

// isSameHost compares ports only if both have one, because servers often leave the port out, or add the default.
func isSameHost(one, other string) bool {
	a, b := url.URL{Host: one}, url.URL{Host: other}
	hasOtherPort := a.Port() != "" && b.Port() != "" && a.Port() != b.Port()
	return strings.EqualFold(a.Hostname(), b.Hostname()) && !hasOtherPort
}
