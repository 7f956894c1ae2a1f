package muxserver

import (
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
)

// headParser parses heads of requests as http.ReadRequest does, but faster. It leaves malformed and unusual ones to that.
type headParser struct {
	request *http.Request // gets everything but the body
	url     *url.URL      // its URL
	values  []string      // memory for the values of its headers
}

// parse returns false if the head is for http.ReadRequest.
func (p *headParser) parse(head string) bool {
	line, rest, _ := strings.Cut(head, "\r\n")
	method, line, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(line, " ")
	path, query, hasQuery := strings.Cut(target, "?")
	if version != "HTTP/1.1" || !isToken(method) || method == http.MethodConnect || !isPlainPath(path) || hasQuery && !isPlainQuery(query) {
		return false
	}
	*p.url = url.URL{Path: path, RawQuery: query}
	r := p.request
	r.Method, r.RequestURI, r.URL, r.Proto, r.ProtoMajor, r.ProtoMinor = method, target, p.url, version, 1, 1
	r.Host, r.ContentLength = "", 0
	return p.parseFields(rest)
}

// parseFields returns false if a header field is malformed, or may change the meaning of others.
func (p *headParser) parseFields(rest string) bool {
	r, count := p.request, strings.Count(rest, "\n")
	if r.Header == nil {
		r.Header = make(http.Header, count)
	}
	if cap(p.values) < count {
		p.values = make([]string, 0, count)
	}
	for {
		line, next, isComplete := strings.Cut(rest, "\r\n")
		if rest = next; line == "" {
			return isComplete && rest == "" && r.Host != ""
		}
		name, value, _ := strings.Cut(line, ":")
		if value = strings.Trim(value, " \t"); len(name) == len(line) || !isToken(name) || !isValue(value) {
			return false
		}
		switch name = textproto.CanonicalMIMEHeaderKey(name); name {
		case "Pragma", "Trailer", "Transfer-Encoding":
			return false
		case "Host":
			if r.Host != "" {
				return false
			}
			r.Host = value
			continue
		case "Content-Length":
			length, err := strconv.ParseUint(value, 10, 63)
			if err != nil || r.Header[name] != nil {
				return false
			}
			r.ContentLength = int64(length)
		}
		if before := r.Header[name]; before != nil {
			r.Header[name] = append(before, value)
			continue
		}
		p.values = append(p.values, value)
		r.Header[name] = p.values[len(p.values)-1 : len(p.values) : len(p.values)]
	}
}

// isPlainPath reports whether a path has only characters that are never encoded, and does not begin like a host.
func isPlainPath(path string) bool {
	if path == "" || path[0] != '/' || strings.HasPrefix(path, "//") {
		return false
	}
	for i := range len(path) {
		if c := path[i]; !isAlphanumeric(c) && c != '/' && c != '-' && c != '_' && c != '.' && c != '~' {
			return false
		}
	}
	return true
}

func isPlainQuery(query string) bool {
	for i := range len(query) {
		if c := query[i]; c <= ' ' || c >= 0x7F {
			return false
		}
	}
	return query != ""
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// tokenBytes are the bytes that a token may have (RFC 9110, section 5.6.2).
var tokenBytes = func() (table [256]bool) {
	for i := range table {
		table[i] = isAlphanumeric(byte(i)) || strings.IndexByte("!#$%&'*+-.^_`|~", byte(i)) >= 0
	}
	return table
}()

func isToken(text string) bool {
	for i := range len(text) {
		if !tokenBytes[text[i]] {
			return false
		}
	}
	return text != ""
}

// isValue reports whether a header field may have the value: it has no control characters.
func isValue(text string) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' && c != '\t' || c == 0x7F {
			return false
		}
	}
	return true
}
