package shardkey

import (
	"bytes"
	"slices"

	"github.com/stead-io/stead/api"
)

// Hint says why a key that a person has typed is probably not the one that was meant, or is nil. Every text has a slot, so without
// the hint the person would get the node of another key.
func Hint(rules []api.KeyRule, key []byte) *api.KeyHint {
	from := func(source api.KeySource) []api.KeyRule {
		return slices.DeleteFunc(slices.Clone(rules), func(rule api.KeyRule) bool { return rule.Source != source })
	}
	switch {
	case len(rules) > 0 && len(from(api.KeyFromHost)) == len(rules):
		return hostHint(rules, key)
	case len(from(api.KeyFromURL)) == 0:
		return pathHint(from(api.KeyFromPath), key)
	default:
		return nil
	}
}

// hostHint tries the key as a whole host, and as the part before each rule's domain.
func hostHint(rules []api.KeyRule, key []byte) *api.KeyHint {
	typed := bytes.TrimSpace(key)
	likely := keyIn(rules, "/", typed)
	for _, rule := range rules {
		found := keyIn(rules, "/", slices.Concat(typed, []byte(rule.Suffix)))
		if bytes.Equal(found, key) {
			return nil
		}
		if likely == nil {
			likely = found
		}
	}
	return &api.KeyHint{Reason: "no key rule finds this key in a request: a key is the beginning of a host's name, in lower case", Likely: api.EncodeKey(likely)}
}

// pathHint tries the key as a whole path, and without the slashes around it.
func pathHint(rules []api.KeyRule, key []byte) *api.KeyHint {
	likely := keyIn(rules, string(key), nil)
	hasSlashes := func(rule api.KeyRule) bool { return rule.Rest }
	if likely == nil && len(rules) > 0 && !slices.ContainsFunc(rules, hasSlashes) {
		likely = bytes.Trim(key, "/")
	}
	if len(likely) == 0 || bytes.Equal(likely, key) {
		return nil
	}
	return &api.KeyHint{Reason: "this looks like a path, but a key is only the part of a path that the key rule names", Likely: api.EncodeKey(likely)}
}

// keyIn returns the key of a request, or nil.
func keyIn(rules []api.KeyRule, target string, host []byte) []byte {
	key, _, err := Extract(rules, &Request{Target: []byte(target), Headers: hostOnly(host)})
	if err != nil {
		return nil
	}
	return key
}

// hostOnly are the headers of a request that has only Host.
type hostOnly []byte

func (hostOnly) Len() int                      { return 1 }
func (h hostOnly) At(int) (name, value []byte) { return []byte("Host"), h }
