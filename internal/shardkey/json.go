package shardkey

import (
	"bytes"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// BodyMax is the length of the longest body, in bytes, that can have a key.
// Limit (requests): a body from which a `json:` rule reads the key.
const BodyMax = 256 << 10

// integerMax is the largest integer that all programs read alike (RFC 7493, section 2.2), because many store numbers as
// doubles.
const integerMax = 1<<53 - 1

// fromJSON extracts the key from a JSON body. The rule does not apply to other bodies, nor to those in which the member is missing or null.
func (r *Request) fromJSON(rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	if r.Length == 0 {
		return nil, false, nil
	}
	isJSON, problem := r.bodyIsJSON()
	switch {
	case !isJSON:
		return nil, problem != nil, problem
	case r.Length > BodyMax || r.IsCut:
		return nil, true, BodyTooLong()
	case r.Length != int64(len(r.Body)):
		return nil, true, needsBody
	}
	value, fault := findJSON(r.Body, rule.Name)
	switch {
	case fault != "":
		return nil, true, bad("the key cannot be read from the JSON in the body: %s", fault)
	case value == nil || string(value) == "null":
		return nil, false, nil
	case value[0] == '"':
		return r.fromString(value, rule)
	default:
		return fromInteger(value, rule)
	}
}

// BodyTooLong returns the problem of a request whose key is in a body longer than BodyMax.
func BodyTooLong() *api.Problem {
	return api.NewProblem(api.CodeTooLarge, "the key is in the body, which is longer than %d bytes", BodyMax)
}

// bodyIsJSON reports whether Content-Type names JSON. If it returns a problem, it returns false, too.
func (r *Request) bodyIsJSON() (bool, *api.Problem) {
	var kind []byte
	coded := false
	for i := range r.Headers.Len() {
		name, value := r.Headers.At(i)
		switch {
		case wire.SameName(name, "Content-Encoding"):
			coded = coded || !wire.EqualFold(value, "identity")
		case !wire.SameName(name, "Content-Type"):
		case kind != nil:
			return false, bad("the header Content-Type is repeated")
		default:
			kind, _, _ = bytes.Cut(value, []byte{';'})
		}
	}
	kind = wire.TrimSpace(kind)
	_, structured := cutDomain(kind, "+json")
	isJSON := structured || wire.EqualFold(kind, "application/json")
	if isJSON && coded {
		return false, bad("the key is in the body, which has a Content-Encoding")
	}
	return isJSON, nil
}

// fromString extracts the key from a JSON string.
func (r *Request) fromString(value []byte, rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	const longestEscape = len(`\u0061`) // for one byte
	if len(value) > longestEscape*api.KeyLengthMax+2 {
		return nil, true, tooLong(rule)
	}
	key, valid := unquote(r.decoded[:0], value)
	if !valid {
		return nil, true, bad("%s %s", where(rule), faultSurrogate)
	}
	for _, c := range key {
		if c < ' ' || c == 0x7F {
			return nil, true, bad("%s contains a control byte", where(rule))
		}
	}
	return checkLength(key, rule)
}

// fromInteger extracts the key from a JSON number. The key is its digits, so only one spelling of each integer is valid.
func fromInteger(value []byte, rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	digits := bytes.TrimPrefix(value, []byte{'-'})
	magnitude := int64(0)
	for _, c := range digits {
		if c < '0' || c > '9' {
			return nil, true, bad("%s is neither a string nor an integer", where(rule))
		}
		if magnitude = magnitude*10 + int64(c-'0'); magnitude > integerMax {
			return nil, true, bad("%s is an integer beyond 2^53-1, which not all programs can read exactly; use a string", where(rule))
		}
	}
	if magnitude == 0 && len(digits) < len(value) {
		return nil, true, bad("%s is -0, which must be written as 0", where(rule))
	}
	return value, true, nil
}
