// Package sessions routes a request to the node that has its session. It is pure, and every proxy and `stead explain` use it.
//
// A key names a slot, and slots move. The session of an unchanged server cannot move, so it names its node, by a tag. The proxy puts the tag
// into what the client will send back, and takes it out of the request again. A tag is a keyed hash of the node's id, so each proxy derives
// all tags from its ring, and proxies share no table. A client that forges a tag can reach only a node whose tag it has seen.
//
// The package's invariant: the server gets each id exactly as it has issued it.
package sessions

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/stead-io/stead/api"
)

// Tag names a node, in lower-case hex digits. Clients store tags, so the way to compute them must not change.
type Tag [16]byte

// separator stands between a tag and an id.
const separator = '~'

// TagOf returns the tag of a node in the service with a hash key.
func TagOf(hashKey string, node api.NodeID) (tag Tag) {
	mac := hmac.New(sha256.New, []byte(hashKey))
	mac.Write([]byte(node))
	hex.Encode(tag[:], mac.Sum(nil)[:len(tag)/2])
	return tag
}

func (t Tag) String() string { return string(t[:]) }

// cutDigits returns the tag with which a text begins, and the rest.
func cutDigits(text []byte) (tag Tag, rest []byte, found bool) {
	if len(text) < len(tag) {
		return tag, text, false
	}
	for _, c := range text[:len(tag)] {
		if !isDigit[c] {
			return tag, text, false
		}
	}
	return Tag(text), text[len(tag):], true
}

// isDigit is a table because a branch on random digits is slow.
var isDigit = func() (is [256]bool) {
	for _, c := range "0123456789abcdef" {
		is[c] = true
	}
	return is
}()

// cutValue splits the value of a header, TAG~ID.
func cutValue(value []byte) (tag Tag, id []byte, found bool) {
	tag, rest, found := cutDigits(value)
	if !found || len(rest) < 2 || rest[0] != separator {
		return Tag{}, value, false
	}
	return tag, rest[1:], true
}

// cutPath splits what follows the prefix in a target. The id runs to the end of the target. Some clients write the separator as %7E.
func cutPath(text []byte) (tag Tag, id []byte, found bool) {
	tag, rest, found := cutDigits(text)
	switch {
	case !found:
	case len(rest) > 0 && rest[0] == separator && beginsWithID(rest[1:]):
		return tag, rest[1:], true
	case hasEscape(rest, '7', 'e') && beginsWithID(rest[3:]):
		return tag, rest[3:], true
	}
	return Tag{}, text, false
}

// beginsWithID reports whether the first segment of a path can have a tag. An empty one cannot, nor one that begins with a dot: without its
// tag, /files/TAG~../admin would leave the prefix after the routes have been applied.
func beginsWithID(text []byte) bool {
	if len(text) == 0 || hasEscape(text, '2', 'e') {
		return false
	}
	c := text[0]
	return c != '.' && c != '/' && c != '?' && c != '#' && c != ' '
}

// hasEscape reports whether a text begins with a percent sign, a digit and a letter in either case.
func hasEscape(text []byte, digit, letter byte) bool {
	return len(text) >= 3 && text[0] == '%' && text[1] == digit && text[2]|0x20 == letter
}
