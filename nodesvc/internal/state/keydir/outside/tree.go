package outside

import (
	"io/fs"
	"path"
	"sync/atomic"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// node is a directory below the upper one, or a file or link that is kept.
type node struct {
	name   string
	parent *node          // nil: it is the root
	kind   fs.FileMode    // the bits of its type
	isKept bool           // the key's directory has a copy
	stamp  filestat.Stamp // of a file, when it was last copied; a directory has only its inode

	// Of a directory.
	inside     map[string]*node // by path
	mode       fs.FileMode
	watch      *dirwatch.Watch
	isWhole    bool        // what a start has written there is kept too
	isOpaque   bool        // the program has deleted the image's directory here, or one above it
	isDatabase atomic.Bool // it is, or is below, the directory of a database. The handler of events reads it

	// Of a file.
	isSettled bool // its next write changes its stamp
}

// tree has the nodes of an upper directory.
type tree struct {
	nodes map[string]*node // by path
	// These count the copies. Other goroutines read them.
	keptBytes, keptFiles atomic.Int64
}

// add makes a node in a directory.
func (t *tree) add(parent *node, name string, kind fs.FileMode) *node {
	n := &node{name: name, parent: parent, kind: kind}
	if kind.IsDir() {
		n.inside = make(map[string]*node)
	}
	if parent != nil {
		parent.inside[name] = n
		n.isWhole, n.isOpaque = parent.isWhole, parent.isOpaque
		n.isDatabase.Store(parent.isDatabase.Load())
	}
	t.nodes[name] = n
	return n
}

// parentOf returns the directory that has a path, or nil if there is none, or nothing in it is kept.
func (t *tree) parentOf(name string) *node {
	dir := t.nodes[path.Dir(name)]
	if dir == nil || !dir.kind.IsDir() || dir.isPassing() {
		return nil
	}
	return dir
}

// noteCopy notes that the key's directory has a node, as it was with a stamp.
func (t *tree) noteCopy(n *node, stamp filestat.Stamp) {
	if !n.isKept {
		t.keptFiles.Add(1)
	}
	t.keptBytes.Add(stamp.Size - n.stamp.Size)
	n.isKept, n.stamp = true, stamp
}

// forget removes a node with all below it, and calls a function for each.
func (t *tree) forget(n *node, each func(*node)) {
	for _, child := range n.inside {
		t.forget(child, each)
	}
	if n.isKept {
		t.keptFiles.Add(-1)
		t.keptBytes.Add(-n.stamp.Size)
	}
	delete(n.parent.inside, n.name)
	delete(t.nodes, n.name)
	each(n)
}
