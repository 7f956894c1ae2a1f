package dirwatch

import (
	"fmt"
	"path/filepath"
	"slices"
)

// links are the symbolic links under whose names the events of other files are also reported.
type links struct {
	byTarget map[target][]link
	targets  map[string][]target // by the path of the link
}

// target is a file in a watched directory.
type target struct {
	watch int32
	name  string
}

type link struct{ path, suffix string }

func newLinks() links { return links{make(map[target][]link), make(map[string][]target)} }

// Link has the events of a file, wherever it is, also reported for path, until something else is created there. The same holds for the
// two names with each of the suffixes.
func (t *Tree) Link(file, path string, suffixes []string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	watch, err := t.addWatch(filepath.Dir(file))
	if err != nil {
		return fmt.Errorf("cannot watch %s: %w", filepath.Dir(file), err)
	}
	t.links.remove(path)
	for _, suffix := range suffixes {
		to := target{watch, filepath.Base(file) + suffix}
		t.links.byTarget[to] = append(t.links.byTarget[to], link{path, suffix})
		t.links.targets[path] = append(t.links.targets[path], to)
	}
	return nil
}

func (l links) remove(path string) {
	for _, to := range l.targets[path] {
		l.byTarget[to] = slices.DeleteFunc(l.byTarget[to], func(other link) bool { return other.path == path })
		if len(l.byTarget[to]) == 0 {
			delete(l.byTarget, to)
		}
	}
	delete(l.targets, path)
}

// uses reports whether a link leads into a watched directory.
func (l links) uses(watch int32) bool {
	for to := range l.byTarget {
		if to.watch == watch {
			return true
		}
	}
	return false
}
