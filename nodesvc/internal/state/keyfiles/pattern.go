package keyfiles

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

const (
	keyPart = "{key}"
	nameMax = 255 // bytes of a directory's name
	// scratchName is a directory of the sidecar in the root. It has files and imports that are not whole yet.
	scratchName = ".stead-files"
)

// Pattern says where the service keeps the files of a key, such as uploads/{key}/ or tenants/{key}/media/.
type Pattern struct {
	root          string // the directory that has the element with the key
	before, after string // the key, in that element
	below         string // the further elements, each after a slash
}

// ParsePattern returns the pattern that text describes. Relative paths start at the working directory.
func ParsePattern(text string) (Pattern, error) {
	absolute, err := filepath.Abs(text)
	front, back, _ := strings.Cut(absolute, keyPart)
	if err != nil || strings.Count(absolute, keyPart) != 1 || strings.ContainsAny(strings.Replace(text, keyPart, "", 1), "{}*?[]\\") {
		return Pattern{}, fmt.Errorf("pattern %q must name a directory with %s once and no other special characters, as in uploads/%s/", text, keyPart, keyPart)
	}
	var p Pattern
	p.root, p.before = filepath.Split(front)
	p.after, _, _ = strings.Cut(back, "/")
	p.root, p.below = filepath.Clean(p.root), back[len(p.after):]
	if working, _ := filepath.Abs("."); p.before+p.after+p.below == "" && (p.root == working || p.root == "/") {
		return Pattern{}, fmt.Errorf("with pattern %q every directory in %s would belong to a key; use one such as uploads/%s/", text, p.root, keyPart)
	}
	return p, nil
}

// Root returns the directory below which the directories of all keys are.
func (p Pattern) Root() string { return p.root }

// Covers reports whether a path is the directory of a key, or is in one.
func (p Pattern) Covers(path string) bool {
	_, name, _ := p.match(path)
	return name != ""
}

// match returns the key in a path, and the path below that key's directory. name is "." for the directory itself, and empty for one above
// it. isMatch is false if the path is neither in the directory of a key nor leads to one.
func (p Pattern) match(path string) (key, name string, isMatch bool) {
	relative, isBelow := strings.CutPrefix(path, strings.TrimSuffix(p.root, "/")+"/")
	element, _, _ := strings.Cut(relative, "/")
	key, hasBefore := strings.CutPrefix(element, p.before)
	key, hasAfter := strings.CutSuffix(key, p.after)
	if !isBelow || !hasBefore || !hasAfter || p.check(key) != nil {
		return "", "", false
	}
	rest := relative[len(element):]
	if inside, isInside := strings.CutPrefix(rest+"/", p.below+"/"); isInside {
		return key, filepath.Clean(inside), true
	}
	return key, "", strings.HasPrefix(p.below, rest+"/")
}

// check returns a problem if a key cannot have a directory.
func (p Pattern) check(key string) error {
	element := p.before + key + p.after
	isReserved := key == scratchName || slices.Contains([]string{".", "..", "lost+found", scratchName}, element)
	if key == "" || len(element) > nameMax || isReserved || strings.ContainsAny(key, "/\x00") {
		return api.NewProblem(api.CodeBadKey, "the key cannot be part of a directory's name")
	}
	return nil
}

func (p Pattern) scratch() string { return filepath.Join(p.root, scratchName) }

func (p Pattern) path(key string) string {
	return filepath.Join(p.root, p.before+key+p.after) + p.below
}
