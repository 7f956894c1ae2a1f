package api

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// hopByHop are headers that a proxy must not forward (RFC 9110, section 7.6.1) or that frame the message.
var hopByHop = []string{
	"Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization",
	"TE", "Trailer", "Transfer-Encoding", "Upgrade", "Content-Length", "Host",
}

func parseHeaderRule(name string) (KeyRule, error) {
	if !isToken(name) {
		return KeyRule{}, fmt.Errorf("%q is not a header name", Truncate(name))
	}
	if strings.HasPrefix(strings.ToLower(name), "stead-") {
		return KeyRule{}, errors.New("headers called Stead-* belong to the proxy")
	}
	for _, hop := range hopByHop {
		if strings.EqualFold(name, hop) {
			return KeyRule{}, fmt.Errorf("%s belongs to one connection and is not forwarded", hop)
		}
	}
	return KeyRule{Name: name}, nil
}

// restOfPath is the placeholder for what follows the key in a path, as in the patterns of [net/http.ServeMux].
const restOfPath = "{rest...}"

func parsePathRule(pattern string) (KeyRule, error) {
	if !strings.HasPrefix(pattern, "/") || strings.ContainsAny(pattern, "?# ") || !isPrintable(pattern) {
		return KeyRule{}, errors.New("the pattern is not a path such as /kv/{key}")
	}
	if prefix, found := strings.CutSuffix(pattern, "{key...}"); found {
		if !strings.HasSuffix(prefix, "/") || strings.ContainsAny(prefix, "{}") {
			return KeyRule{}, errors.New("{key...} must follow a / and be the only placeholder")
		}
		return KeyRule{Prefix: prefix, Rest: true}, nil
	}
	pattern, subtree := strings.CutSuffix(pattern, "/"+restOfPath)
	prefix, suffix, found := strings.Cut(pattern, "{key}")
	if !found || !strings.HasSuffix(prefix, "/") || suffix != "" && suffix[0] != '/' {
		return KeyRule{}, errors.New("exactly one whole segment must be {key}")
	}
	if strings.ContainsAny(prefix+suffix, "{}") {
		return KeyRule{}, errors.New("exactly one whole segment must be {key}, and the only other placeholder is /{rest...} at the end")
	}
	return KeyRule{Prefix: prefix, Suffix: suffix, Subtree: subtree}, nil
}

func parseQueryRule(text string) (KeyRule, error) {
	name, isSpace := strings.CutSuffix(text, plusIsSpace)
	if !isSpace {
		name = strings.TrimSuffix(text, plusIsPlus)
	}
	if !isParameterName(name) {
		return KeyRule{}, fmt.Errorf("%q is not a plain query parameter name, which %s or %s may follow", Truncate(text), plusIsSpace, plusIsPlus)
	}
	return KeyRule{Name: name, PlusIsSpace: isSpace}, nil
}

func isParameterName(name string) bool {
	return name != "" && !strings.ContainsAny(name, "&=#%+ ") && isPrintable(name)
}

func parseCookieRule(name string) (KeyRule, error) {
	if !isToken(name) {
		return KeyRule{}, fmt.Errorf("%q is not a cookie name", Truncate(name))
	}
	return KeyRule{Name: name}, nil
}

// parseHostRule refuses {key} without a suffix, because it would match only host names of a single label. Those who
// write it mean {key...}.
func parseHostRule(pattern string) (KeyRule, error) {
	suffix, rest := strings.CutPrefix(pattern, "{key...}")
	if !rest {
		var single bool
		if suffix, single = strings.CutPrefix(pattern, "{key}"); !single || suffix == "" {
			return KeyRule{}, errors.New("the pattern is neither {key}.some.domain nor {key...}")
		}
	}
	if suffix != "" && !isDomain(suffix) {
		return KeyRule{}, fmt.Errorf("%q is not a dot and a domain in lower case", Truncate(suffix))
	}
	return KeyRule{Suffix: suffix, Rest: rest}, nil
}

// isDomain reports whether the suffix consists of labels of a-z, 0-9, '-' and '_', each after a dot.
func isDomain(suffix string) bool {
	labels := strings.Split(suffix, ".")
	for i, label := range labels {
		if (label == "") != (i == 0) {
			return false
		}
		for _, c := range []byte(label) {
			if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' {
				return false
			}
		}
	}
	return len(labels) > 1
}

// parseJSONRule refuses the empty pointer, which would name the whole document.
func parseJSONRule(pointer string) (KeyRule, error) {
	if !strings.HasPrefix(pointer, "/") || !isPointerText(pointer) {
		return KeyRule{}, fmt.Errorf("%q is not a JSON pointer such as /user/id", Truncate(pointer))
	}
	for _, escape := range strings.Split(pointer, "~")[1:] {
		if !strings.HasPrefix(escape, "0") && !strings.HasPrefix(escape, "1") {
			return KeyRule{}, errors.New("in a JSON pointer ~ is written ~0, and / in a name ~1")
		}
	}
	return KeyRule{Name: pointer}, nil
}

// JSONPrefixMax is the highest number in a json-prefix rule.
// Limit (requests): the bytes of a value that a `json-prefix:` rule takes.
const JSONPrefixMax = 64 << 10

func parseJSONPrefixRule(text string) (KeyRule, error) {
	number, pointer, _ := strings.Cut(text, ":")
	length, err := strconv.Atoi(number)
	if err != nil || length < 1 || length > JSONPrefixMax || strconv.Itoa(length) != number {
		return KeyRule{}, fmt.Errorf("write a number of bytes from 1 to %d before the pointer, as in json-prefix:512:/prompt", JSONPrefixMax)
	}
	rule, err := parseJSONRule(pointer)
	rule.Length = length
	return rule, err
}

func isPointerText(pointer string) bool {
	for _, c := range pointer {
		if !unicode.IsGraphic(c) || unicode.IsSpace(c) || c == utf8.RuneError {
			return false
		}
	}
	return true
}

// parseURLRule refuses every text after a colon, because the rule has no pattern.
func parseURLRule(string) (KeyRule, error) {
	return KeyRule{}, errors.New("write url without a colon")
}

// isToken reports whether the name is a token of RFC 9110, section 5.6.2.
func isToken(name string) bool {
	for _, c := range []byte(name) {
		letterOrDigit := '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letterOrDigit && !strings.ContainsRune("!#$%&'*+-.^_`|~", rune(c)) {
			return false
		}
	}
	return name != ""
}

// isPrintable reports whether the text consists of printable ASCII characters without spaces.
func isPrintable(text string) bool {
	for _, c := range []byte(text) {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}
