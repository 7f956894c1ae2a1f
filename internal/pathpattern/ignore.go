package pathpattern

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Ignored lists paths by the rules of .gitignore. The zero value lists none.
type Ignored struct{ rules []rule }

type rule struct {
	glob                     string
	isException, isDirectory bool
}

// Add adds a line, which takes precedence over the earlier ones. It reports whether the line is a pattern, a comment or empty.
func (i *Ignored) Add(line string) (isValid bool) {
	var r rule
	r.glob, r.isException = strings.CutPrefix(strings.TrimSpace(line), "!")
	r.glob, r.isDirectory = strings.CutSuffix(r.glob, "/")
	switch {
	case r.glob == "" || r.glob[0] == '#':
		return true
	case !strings.Contains(r.glob, "/"):
		r.glob = "**/" + r.glob
	case strings.HasSuffix(r.glob, "/**"): // not the directory itself
		r.glob += "/*"
	}
	r.glob = strings.TrimPrefix(r.glob, "/")
	if !doublestar.ValidatePattern(r.glob) {
		return false
	}
	i.rules = append(i.rules, r)
	return true
}

// Has reports whether a path is listed. It does not look at the directories above it. It calls isDirectory only if a rule depends on that.
func (i *Ignored) Has(name string, isDirectory func(name string) bool) bool {
	for _, r := range slices.Backward(i.rules) {
		if doublestar.MatchUnvalidated(r.glob, name) && (!r.isDirectory || isDirectory(name)) {
			return !r.isException
		}
	}
	return false
}
