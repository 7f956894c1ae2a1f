package routetable

import (
	"bytes"
	"strings"

	"github.com/stead-io/stead/internal/http/wire"
)

// prefix is a node in the tree of one host's routes. Each level of the tree is a segment of the path.
type prefix struct {
	outcome *outcome           // nil if no route ends here
	longer  map[string]*prefix // by the next segment
}

// with adds a route's path to a tree, which may be nil, and returns the tree.
func (p *prefix) with(path string, o outcome) *prefix {
	if p == nil {
		p = &prefix{longer: map[string]*prefix{}}
	}
	if segment, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/"); segment != "" {
		p.longer[segment] = p.longer[segment].with(rest, o)
	} else {
		p.outcome = &o
	}
	return p
}

// longest returns the outcome of the longest route that a path begins with, or nil. The result is final if every server reads the
// segments that decided it in the same way, provided that no ".." follows them.
func (p *prefix) longest(path []byte) (found *outcome, isFinal bool) {
	var buffer [128]byte
	found = p.outcome
	rest, hasMore := bytes.CutPrefix(path, []byte{'/'})
	for hasMore && len(p.longer) > 0 {
		var segment []byte
		segment, rest, hasMore = bytes.Cut(rest, []byte{'/'})
		if bytes.IndexByte(segment, '%') >= 0 {
			segment = appendDecoded(buffer[:0], segment)
		}
		if p = p.longer[string(segment)]; p == nil {
			mayVanish := hasMore && (len(segment) == 0 || string(segment) == ".")
			return found, !mayVanish && !bytes.ContainsAny(segment, `/\;`)
		}
		if p.outcome != nil {
			found = p.outcome
		}
	}
	return found, true
}

func appendDecoded(dst, text []byte) []byte {
	for len(text) > 0 {
		c, size := firstByte(text)
		dst, text = append(dst, c), text[size:]
	}
	return dst
}

// hasTwoDots reports whether a path has two dots in a row, in any spelling.
func hasTwoDots(path []byte) bool {
	if bytes.IndexByte(path, '%') < 0 {
		return bytes.Contains(path, []byte(".."))
	}
	var previous byte
	for len(path) > 0 {
		c, size := firstByte(path)
		if c == '.' && previous == '.' {
			return true
		}
		previous, path = c, path[size:]
	}
	return false
}

// firstByte decodes the first byte of a text. A malformed escape stands for itself.
func firstByte(text []byte) (c byte, size int) {
	if text[0] == '%' && len(text) >= 3 {
		if high, low := wire.HexDigit(text[1]), wire.HexDigit(text[2]); high >= 0 && low >= 0 {
			return byte(high<<4 | low), 3
		}
	}
	return text[0], 1
}
