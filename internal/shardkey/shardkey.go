// Package shardkey extracts the sharding key from a request, by the key rules of the cluster.
//
// It is pure, and reads the raw bytes of target, headers and body, so that every proxy and `stead explain` find the
// same key in the same request. It decides what is a valid key; it owns neither the grammar of rules
// (api.ParseKeyRules) nor the hash. Its invariant: a request has exactly one key, which only its rule decodes or
// changes, or a problem. If two programs could find different keys in it, that is a problem.
//
// So the service never finds another key in a request than the proxy did. The package has its own scanner for JSON bodies, which reads them
// to their end. A name may occur twice, and encoding/json does not report that. With a rule for everything below a key, the key must not
// have an encoded slash, because a server may read /tenants/a%2Fb/x as a path of the key "a".
//
// A sticky client gets a key, not a node, so its requests follow the slot. An unusable cookie is replaced, because a client cannot repair
// it.
//
// A stored rule never changes its meaning, because all proxies must find the same keys: see api.StoredKeyRulesAt. The leader rewrites a
// rule once, when it founds the cluster or takes a change. Snapshots have the stored text, so restores and rebuilds keep the keys.
package shardkey

import (
	"bytes"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// Headers are the header fields of a request. Their values have no surrounding white space.
type Headers interface {
	Len() int
	At(i int) (name, value []byte)
}

// Request is a request to extract a key from. It can be reused for other requests, by one goroutine at a time.
type Request struct {
	// Target is the raw path and query, as sent: "/kv/a%20b?x=1".
	Target  []byte
	Headers Headers
	// Length of the body in bytes; negative: unknown.
	Length int64
	// Body is the whole body, if it has been read; see ErrNeedsBody.
	Body []byte
	// IsCut says that Body is only the beginning of the body. Only lenient rules accept that.
	IsCut bool
	// HostKey is the key for which the request's host is listed, or nil.
	HostKey []byte

	decoded [api.KeyLengthMax]byte // the key, if it had to be decoded
}

// RuleOfHost stands for Request.HostKey in place of the index of a rule.
const RuleOfHost = -2

// ErrNoKey means that no rule applies to the request. Its code is no_key.
var ErrNoKey error = api.NewProblem(api.CodeNoKey, "no key rule of the cluster applies to the request").
	WithNext("stead cluster show lists the rules; stead explain applies them to a request")

// ErrNeedsBody means that a rule needs the body, which has not been read. If it is longer than BodyMax, its beginning is
// enough; see Request.IsCut.
var ErrNeedsBody error = needsBody

var needsBody = api.NewProblem(api.CodeNoKey, "the key is in the body, which is missing").
	WithNext("stead explain accepts a body with --data")

// Extract returns the key, and the index of the first rule that applies. The key is a slice of the request's data or of
// the Request itself, and valid until either changes. The error is ErrNoKey, ErrNeedsBody, or an *api.Problem with the
// code bad_key, or too_large if the body is longer than BodyMax. For a problem, rule is the rule that applied.
//
// For requests below api.AlarmsPath, rules on the path, the URL and the body do not apply. If no other one does, it is AlarmsRule that applies, and
// rule is len(rules); or the error is ErrNoAlarmsKey.
//
// A request with a HostKey has that key, and rule is RuleOfHost. It is a problem if the rules find another: the service might use that one.
//
// A request has a bad key if the service and the proxy could read different keys from it:
//
//   - With any rule, the header, parameter, cookie or JSON name appears twice, or its encoding is malformed. Only a key from a path or a
//     query may have control characters.
//   - With header:, the request spells the name with other punctuation, such as X_Shard_Key, or lists it in Connection.
//   - With path:, the key contains ;jsessionid= in any case, which servlet containers remove. A client can write the semicolon as %3B. If
//     the rule also matches longer paths, the key contains %2F, or the key or a later segment is . or ..
//   - With cookie:, the request has two Cookie headers, or the cookie is empty, or it contains white space, a quote, a comma, a backslash
//     or a byte outside ASCII.
//   - With host:, the name ends with a dot, or a label contains anything except letters, digits, - and _.
//   - With json:, the body is compressed or nested too deeply, a name differs from the rule's only in case, or the value is neither a
//     string nor an integer within ±(2^53 - 1). A value that is null counts as absent.
//
// A lenient rule does not apply in these cases.
//
// With the rule url, an HTTP/1.0 request without Host has a key such as /a?b=1, and OPTIONS * has one such as example.com*.
func Extract(rules []api.KeyRule, request *Request) (key []byte, rule int, err error) {
	key, rule, err = extractByRules(rules, request)
	switch {
	case request.HostKey == nil:
		return key, rule, err
	case err == ErrNoKey, err == ErrNoAlarmsKey, err == nil && bytes.Equal(key, request.HostKey):
		return request.HostKey, RuleOfHost, nil
	case err == nil:
		return nil, rule, bad("the request names another key than the one that its host belongs to")
	default:
		return nil, rule, err
	}
}

func extractByRules(rules []api.KeyRule, request *Request) (key []byte, rule int, err error) {
	if isForAlarms(request.Target) {
		return request.alarmsKey(rules)
	}
	for i := range rules {
		key, applies, problem := request.apply(&rules[i])
		if problem != nil && problem != needsBody && rules[i].IsLenient {
			continue
		}
		if problem != nil {
			return nil, i, problem
		}
		if applies {
			return key, i, nil
		}
	}
	return nil, -1, ErrNoKey
}

func (r *Request) apply(rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	switch rule.Source {
	case api.KeyFromHeader:
		return r.fromHeader(rule)
	case api.KeyFromPath:
		return r.fromPath(rule)
	case api.KeyFromQuery:
		return r.fromQuery(rule)
	case api.KeyFromCookie:
		return r.fromCookie(rule)
	case api.KeyFromHost:
		return r.fromHost(rule)
	case api.KeyFromJSON:
		return r.fromJSON(rule)
	case api.KeyFromJSONPrefix:
		return r.fromJSONPrefix(rule)
	case api.KeyFromURL:
		return r.fromURL(rule)
	default:
		return nil, false, nil
	}
}

// cutTarget returns the raw path and the raw query.
func (r *Request) cutTarget() (path, query []byte) {
	path, query, _ = bytes.Cut(r.Target, []byte{'?'})
	return path, query
}

func (r *Request) fromQuery(rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	_, query := r.cutTarget()
	var raw []byte
	for len(query) > 0 {
		var pair []byte
		pair, query, _ = bytes.Cut(query, []byte{'&'})
		parameter, value, _ := bytes.Cut(pair, []byte{'='})
		if !decodesTo(parameter, rule.Name) {
			continue
		}
		if applies {
			return nil, true, bad("the query parameter %s is repeated", rule.Name)
		}
		raw, applies = value, true
	}
	if !applies {
		return nil, false, nil
	}
	return r.unescape(raw, rule)
}

// unescape decodes a percent-encoded key once.
func (r *Request) unescape(raw []byte, rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	hasSpace := rule.PlusIsSpace && bytes.IndexByte(raw, '+') >= 0
	if !hasSpace && bytes.IndexByte(raw, '%') < 0 {
		return checkLength(raw, rule)
	}
	if len(raw) > 3*api.KeyLengthMax {
		return nil, true, tooLong(rule)
	}
	n := 0
	for len(raw) > 0 {
		b, size := unescapeByte(raw)
		if size == 0 {
			return nil, true, bad("a %% in %s is not followed by two hexadecimal digits", where(rule))
		}
		if n == len(r.decoded) {
			return nil, true, tooLong(rule)
		}
		if hasSpace && raw[0] == '+' {
			b = ' '
		}
		r.decoded[n] = b
		n++
		raw = raw[size:]
	}
	return checkLength(r.decoded[:n], rule)
}

func checkLength(key []byte, rule *api.KeyRule) ([]byte, bool, *api.Problem) {
	switch {
	case len(key) == 0:
		return nil, true, bad("the key in %s is empty", where(rule))
	case len(key) > api.KeyLengthMax:
		return nil, true, tooLong(rule)
	default:
		return key, true, nil
	}
}

// decodesTo reports whether the raw name of a query parameter, once decoded, is equal to name.
func decodesTo(raw []byte, name string) bool {
	for i := range len(name) {
		if len(raw) == 0 {
			return false
		}
		b, size := unescapeByte(raw)
		if size == 0 || b != name[i] {
			return false
		}
		raw = raw[size:]
	}
	return len(raw) == 0
}

// unescapeByte decodes the first byte of text, percent-encoded or not. It returns how many bytes of text that took, or
// 0 if the encoding is malformed.
func unescapeByte(text []byte) (b byte, size int) {
	if text[0] != '%' {
		return text[0], 1
	}
	if len(text) < 3 {
		return 0, 0
	}
	high, low := wire.HexDigit(text[1]), wire.HexDigit(text[2])
	if high < 0 || low < 0 {
		return 0, 0
	}
	return byte(high<<4 | low), 3
}

func tooLong(rule *api.KeyRule) *api.Problem {
	return bad("the key in %s is longer than %d bytes", where(rule), api.KeyLengthMax)
}

func bad(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeBadKey, format, args...)
}

func where(rule *api.KeyRule) string { return rule.Place() }
