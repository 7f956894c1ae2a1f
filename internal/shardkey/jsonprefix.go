package shardkey

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/stead-io/stead/api"
)

// fromJSONPrefix makes the key from the beginning of a value. It reads no further, so the size and the rest of the body do not matter. The
// key is a hash, because it appears in logs and reports, and the value may be a person's prompt.
func (r *Request) fromJSONPrefix(rule *api.KeyRule) (key []byte, applies bool, problem *api.Problem) {
	if isJSON, _ := r.bodyIsJSON(); r.Length == 0 || !isJSON {
		return nil, false, nil
	}
	if !r.IsCut && r.Length != int64(len(r.Body)) {
		return nil, true, needsBody
	}
	scanner := jsonScanner{text: r.Body[:min(len(r.Body), BodyMax)], prefix: rule.Length}
	scanner.space()
	scanner.value(rule.Name, true)
	if scanner.found == nil || string(scanner.found) == "null" {
		return nil, false, nil
	}
	sum := sha256.Sum256(scanner.found)
	return hex.AppendEncode(r.decoded[:0], sum[:16]), true, nil
}

// takePrefix ends the scan at the value that was looked for. It finds nothing if the text ends before both the value and the prefix do.
func (s *jsonScanner) takePrefix() {
	start := s.at
	s.text = s.text[:min(len(s.text), start+s.prefix)]
	if s.skipValue("", false) {
		s.found = s.text[start:s.at]
	} else if len(s.text) == start+s.prefix {
		s.found = s.text[start:]
	}
}
