package outside

import (
	"bytes"
	"errors"
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
)

// A copy is closed whenever a cut reads it, so it is here that a pass asks package rewrite about the program's file.

// writer says that a file was open for writing when a pass last looked, or that the end of its program has left it unfinished.
type writer struct {
	rewrite.Writer
	inode uint64
}

// EachWriter yields the writers that the last pass has seen.
func (f *Files) EachWriter(yield func(*rewrite.Writer) bool) {
	for _, w := range f.writers {
		if !yield(&w.Writer) {
			return
		}
	}
}

// judgeWriter returns what becomes of a file that has changed, or is open.
func (p *pass) judgeWriter(name string, file *os.File, facts rewrite.File, m mark) rewrite.Action {
	w, n := p.files.writers[name], p.tree.nodes[name]
	if w == nil && !facts.IsOpen {
		return rewrite.Take
	}
	facts.StoredSize = p.wholeSize(name)
	facts.IsReplaced = n != nil && n.stamp.Inode != facts.Stamp.Inode
	isShorter := facts.Stamp.Size < facts.StoredSize
	isNew := w == nil || w.inode != facts.Stamp.Inode
	if isNew {
		w = &writer{inode: facts.Stamp.Inode}
	} else if facts.IsOpen && isShorter && m&markClosed != 0 {
		w.Writer = w.Reopened()
	}
	hasOutgrown := isNew && n != nil && facts.Stamp.Size > facts.StoredSize
	facts.IsOfDatabase = (isShorter || hasOutgrown || w.IsHalf()) && p.isOfDatabase(name)
	facts.IsOverwritten = isShorter || w.IsHalf() || hasOutgrown && !facts.IsOfDatabase && !p.beginsWithCopy(name, file, facts.StoredSize)
	facts.IsAllNew = facts.IsOverwritten
	cut := p.how.Rewrites
	cut.Now = time.Now()
	action := w.Decide(facts, cut)
	p.files.writers[name] = w
	if !facts.IsOpen && !w.IsHalf() {
		delete(p.files.writers, name)
	}
	return action
}

// wholeSize returns the size of what the next start would find at a path: the copy, or else a file of the image that the start has left alone.
func (p *pass) wholeSize(name string) int64 {
	if n := p.tree.nodes[name]; n != nil {
		return n.stamp.Size
	}
	original := p.files.image.At(name)
	isHidden := p.files.deleted[name] || p.tree.parentOf(name).isOpaque
	if original == nil || !original.Mode().IsRegular() || isHidden || filestat.BornAt(p.files.upper, name) < p.files.since {
		return 0
	}
	return original.Size()
}

func (p *pass) isOfDatabase(name string) bool {
	database, _ := dirstore.SplitBeside(name)
	return p.tree.parentOf(name).isDatabase.Load() || p.isSQLite(database)
}

// beginsWithCopy reports whether a file has all bytes of its copy. After an error it has not.
func (p *pass) beginsWithCopy(name string, file *os.File, size int64) bool {
	stored, err := filestat.OpenUnseen(p.files.follower.Data, copyOf(name))
	if err != nil {
		return false
	}
	defer stored.Close()
	is, was := make([]byte, min(filestat.ReadSize, size)), make([]byte, min(filestat.ReadSize, size))
	for offset := int64(0); offset < size; offset += filestat.ReadSize {
		length := min(filestat.ReadSize, size-offset)
		err := errors.Join(p.how.CheckWanted(), filestat.ReadAt(file, is[:length], offset), filestat.ReadAt(stored, was[:length], offset))
		if err != nil || !bytes.Equal(is[:length], was[:length]) {
			return false
		}
	}
	return true
}
