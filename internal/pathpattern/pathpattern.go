// Package pathpattern matches relative paths against the patterns that users write: those of flags such as --exclude and --local, and the
// lines of a file such as .gitignore. It reads no file.
//
// The lines go to doublestar. The patterns of flags go to path.Match, because doublestar gives **, {a,b}, [!a] and [a-Z] other meanings. A
// pattern that matched more would keep users' files from being replicated.
package pathpattern

import (
	"path"
	"strings"
)

// Pattern is that of a flag, as path.Match reads it. One without a slash before its end is a name, in any directory. An invalid one
// matches nothing.
type Pattern string

// Covers reports whether the pattern describes a clean relative path, or a directory above it.
func (p Pattern) Covers(name string) bool {
	isName := !strings.Contains(strings.TrimSuffix(string(p), "/"), "/")
	clean := path.Clean(string(p))
	for ; name != "."; name = path.Dir(name) {
		part := name
		if isName {
			part = path.Base(name)
		}
		if isMatch, _ := path.Match(clean, part); isMatch {
			return true
		}
	}
	return false
}
