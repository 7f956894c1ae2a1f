package shardkey

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// depthMax is how deep a document may be nested.
// Limit (requests): the levels of nesting in a body from which a `json:` rule reads the key.
const depthMax = 100

// Faults of a document.
const (
	faultEncoding  = "it is not UTF-8"
	faultSyntax    = "it is malformed"
	faultDepth     = "it is nested too deep"
	faultTwice     = "a member in the path to the key is repeated"
	faultAlias     = "the name of a member differs only in case from one in the path to the key"
	faultSurrogate = "contains half of a surrogate pair"
)

// jsonScanner scans JSON text (RFC 8259) once, to its end, and looks for one value. It allocates nothing for the other
// values.
type jsonScanner struct {
	text  []byte
	at    int
	depth int
	found []byte // text of the value, or nil
	fault string
	// prefix, if not 0, is the number of bytes of the value that are wanted; see takePrefix.
	prefix int
}

// findJSON returns the text of the value at a pointer (RFC 6901), or nil if there is none. It returns a fault if the
// text is malformed anywhere, or if two programs could find different values.
func findJSON(text []byte, pointer string) (value []byte, fault string) {
	if !utf8.Valid(text) {
		return nil, faultEncoding
	}
	d := jsonScanner{text: text}
	d.space()
	if !d.value(pointer, true) {
		return nil, d.fault
	}
	if d.space(); d.at != len(text) {
		return nil, faultSyntax
	}
	return d.found, ""
}

// value scans one value. onPath reports whether it is the value at the pointer, or contains that one.
func (s *jsonScanner) value(pointer string, onPath bool) bool {
	start := s.at
	if onPath && pointer == "" && s.prefix > 0 {
		s.takePrefix()
		return false
	}
	if !s.skipValue(pointer, onPath && pointer != "") {
		return false
	}
	if onPath && pointer == "" {
		s.found = s.text[start:s.at]
	}
	return true
}

func (s *jsonScanner) skipValue(pointer string, within bool) bool {
	switch c := s.peek(); {
	case c == '{':
		return s.container(pointer, within, '}')
	case c == '[':
		return s.container(pointer, within, ']')
	case c == '"':
		return s.quoted()
	case c == '-', '0' <= c && c <= '9':
		return s.number()
	default:
		return s.word("true") || s.word("false") || s.word("null") || s.fail(faultSyntax)
	}
}

// pointerStep is the part of a pointer that applies to one object or array: its first token, and the rest.
type pointerStep struct {
	within bool // otherwise the value is not in this object or array
	token  string
	place  int // the token as the index of an element, or -1
	rest   string
	found  bool // a member with this name was found
	index  int  // of the next element
}

func nextStep(pointer string, within bool) pointerStep {
	if !within {
		return pointerStep{}
	}
	token, rest := pointer[1:], ""
	if end := strings.IndexByte(token, '/'); end >= 0 {
		token, rest = token[:end], token[end:]
	}
	if strings.IndexByte(token, '~') >= 0 {
		token = strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")
	}
	return pointerStep{within: true, token: token, place: parseIndex(token), rest: rest}
}

// parseIndex parses the index of an element, without leading zeros. It returns -1 for other tokens, and for indexes
// greater than a body of BodyMax bytes can have.
func parseIndex(token string) (index int) {
	if token == "" || len(token) > 1 && token[0] == '0' || len(token) > len("262144") {
		return -1
	}
	for _, c := range []byte(token) {
		if c < '0' || c > '9' {
			return -1
		}
		index = index*10 + int(c-'0')
	}
	return index
}

// container scans an object or array up to its closing bracket.
func (s *jsonScanner) container(pointer string, within bool, end byte) bool {
	if s.depth++; s.depth > depthMax {
		return s.fail(faultDepth)
	}
	step := nextStep(pointer, within)
	s.at++
	s.space()
	for first := true; !s.consume(end); first = false {
		if !first {
			if !s.consume(',') {
				return s.fail(faultSyntax)
			}
			s.space()
		}
		if end == '}' && !s.member(&step) || end == ']' && !s.element(&step) {
			return false
		}
		s.space()
	}
	s.depth--
	return true
}

func (s *jsonScanner) member(step *pointerStep) bool {
	start := s.at
	if s.peek() != '"' || !s.quoted() {
		return s.fail(faultSyntax)
	}
	onPath := false
	if step.within {
		var valid bool
		if onPath, valid = s.matchesName(s.text[start:s.at], step); !valid {
			return false
		}
	}
	s.space()
	if !s.consume(':') {
		return s.fail(faultSyntax)
	}
	s.space()
	return s.value(step.rest, onPath)
}

// matchesName reports whether the name of a member is the one in the pointer. The result is not valid if the name is
// repeated, or differs from the pointer's only in case: some programs, such as Go's encoding/json, treat such names as
// equal.
func (s *jsonScanner) matchesName(quoted []byte, step *pointerStep) (matches, valid bool) {
	name, valid := unquote(nil, quoted)
	if !valid {
		return false, s.fail("a name " + faultSurrogate)
	}
	switch {
	case string(name) == step.token && step.found:
		return false, s.fail(faultTwice)
	case string(name) == step.token:
		step.found = true
		return true, true
	case bytes.EqualFold(name, []byte(step.token)):
		return false, s.fail(faultAlias)
	default:
		return false, true
	}
}

func (s *jsonScanner) element(step *pointerStep) bool {
	onPath := step.within && step.index == step.place
	step.index++
	return s.value(step.rest, onPath)
}

// quoted scans a string with its quotes.
func (s *jsonScanner) quoted() bool {
	for s.at++; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; {
		case c == '"':
			s.at++
			return true
		case c < ' ':
			return s.fail(faultSyntax)
		case c == '\\':
			if !s.escape() {
				return s.fail(faultSyntax)
			}
		}
	}
	return s.fail(faultSyntax)
}

// escape scans an escape sequence up to its last byte.
func (s *jsonScanner) escape() bool {
	s.at++
	c := s.peek()
	if c != 'u' {
		return strings.IndexByte(`"\/bfnrt`, c) >= 0
	}
	_, ok := hex4(s.text[s.at+1:])
	s.at += 4
	return ok
}

func (s *jsonScanner) number() bool {
	s.consume('-')
	if !s.consume('0') && !s.digits() {
		return s.fail(faultSyntax)
	}
	if s.consume('.') && !s.digits() {
		return s.fail(faultSyntax)
	}
	if s.consume('e') || s.consume('E') {
		if !s.consume('+') {
			s.consume('-')
		}
		if !s.digits() {
			return s.fail(faultSyntax)
		}
	}
	return true
}

// digits scans one or more digits.
func (s *jsonScanner) digits() bool {
	start := s.at
	for c := s.peek(); '0' <= c && c <= '9'; c = s.peek() {
		s.at++
	}
	return s.at > start
}

func (s *jsonScanner) word(word string) bool {
	if !bytes.HasPrefix(s.text[s.at:], []byte(word)) {
		return false
	}
	s.at += len(word)
	return true
}

func (s *jsonScanner) space() {
	for c := s.peek(); c == ' ' || c == '\n' || c == '\t' || c == '\r'; c = s.peek() {
		s.at++
	}
}

// peek returns the next byte, or 0 at the end. Valid JSON has no such byte.
func (s *jsonScanner) peek() byte {
	if s.at == len(s.text) {
		return 0
	}
	return s.text[s.at]
}

func (s *jsonScanner) consume(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.at++
	return true
}

// fail records the first fault, and returns false.
func (s *jsonScanner) fail(fault string) bool {
	if s.fault == "" {
		s.fault = fault
	}
	return false
}
