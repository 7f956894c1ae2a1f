package dbpath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
)

// Found is a file that a pattern leads to.
type Found struct {
	Path string
	Key  []byte
	File string // what stands for the * in the pattern
}

// Path returns the path of a key's database. file is what stands for the *. It returns an error if there can be no such file.
func (p Pattern) Path(slot api.Slot, key []byte, file string) (string, error) {
	if err := CheckKey(key); err != nil {
		return "", err
	}
	if err := CheckKey([]byte(file)); err != nil {
		return "", err
	}
	return p.PathOf(slot, key, file), nil
}

// HasFiles reports whether a key can have several databases: whether the pattern has a *.
func (p Pattern) HasFiles() bool { return p.wildcard != "" }

// FindAll returns all files that are where the pattern says, in the order of their paths. A link that leads nowhere is one of them:
// a program that opens it learns why it cannot be read.
func (p Pattern) FindAll() ([]Found, error) { return p.find(0) }

// FindDirectories is FindAll for directories.
func (p Pattern) FindDirectories() ([]Found, error) { return p.find(os.ModeDir) }

func (p Pattern) find(kind fs.FileMode) ([]Found, error) {
	root := string(filepath.Separator)
	elements := strings.Split(strings.TrimPrefix(p.text, root), root)
	fixed := 0
	for !strings.ContainsAny(elements[fixed], "{*") {
		fixed++
	}
	directory := root + filepath.Join(elements[:fixed]...)
	return findFiles(Found{Path: directory}, elements[fixed:], kind)
}

// findFiles returns the files below a directory that match the rest of a pattern.
func findFiles(at Found, elements []string, kind fs.FileMode) (found []Found, err error) {
	entries, err := os.ReadDir(at.Path)
	if err != nil {
		return nil, err
	}
	expression := elementExpression(elements[0])
	for _, entry := range entries {
		next := at
		if !next.read(expression, entry.Name()) || IsReserved(entry.Name()) || len(elements) == 1 && kind == 0 && isAuxiliary(entry.Name()) {
			continue
		}
		next.Path = filepath.Join(at.Path, entry.Name())
		info, err := os.Stat(next.Path) // follows links
		switch isLast := len(elements) == 1; {
		case err != nil && isGone(next.Path):
		case isLast && (err != nil || info.Mode().Type() == kind):
			found = append(found, next)
		case err != nil:
			return nil, err
		case !isLast && info.IsDir():
			below, err := findFiles(next, elements[1:], kind)
			if err != nil && !isGone(next.Path) {
				return nil, err
			}
			found = append(found, below...)
		}
	}
	return found, nil
}

// read takes the key and the file from an element of a path, and reports whether it matches an element of the pattern.
func (f *Found) read(expression *regexp.Regexp, element string) bool {
	match := expression.FindStringSubmatch(element)
	for i := range match {
		switch expression.SubexpNames()[i] {
		case "key":
			f.Key = []byte(match[i])
		case "file":
			f.File = match[i]
		}
	}
	return match != nil
}

// isGone reports whether a service has deleted a file or directory since it was listed.
func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// elementExpression returns the expression for an element of a pattern.
func elementExpression(element string) *regexp.Regexp {
	return regexp.MustCompile("^(?s:" + strings.NewReplacer(
		regexp.QuoteMeta(keyPart), "(?P<key>.+)", regexp.QuoteMeta(slotPart), "[0-9]+", regexp.QuoteMeta("*"), "(?P<file>.+)",
	).Replace(regexp.QuoteMeta(element)) + ")$")
}
