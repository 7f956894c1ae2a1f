package place

import (
	"cmp"
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// tree is a key's directory on the disk, while it is placed.
type tree struct {
	local *localdirs.Set
	key   []byte
	name  keystate.Name
	base  string // has the directory, its stamps and its guard
	data  string
	root  *safedir.Dir // at data; nil: there is no directory
}

func (t *tree) targetOf(link dirstore.Entry) string {
	return strings.Replace(link.Target, dirstore.RootMark, cmp.Or(t.local.Config.Alias, t.data), 1)
}

// unfinished returns where a file is written before it gets its name.
func (t *tree) unfinished() string {
	if !t.local.IsShared() {
		return filepath.Join(t.base, "unfinished")
	}
	_ = localdirs.MakeOwn(t.local.Config.Scratch) // it vanishes with the root; after an error, the write fails
	return filepath.Join(t.local.Config.Scratch, rand.Text())
}

// remove removes a path that was examined, with what was examined in it.
func (t *tree) remove(dir *safedir.Dir, name string) error {
	if t.local.IsShared() {
		return filestat.IgnoreMissing(dir.Remove(name))
	}
	return t.local.Config.Trash.Discard(dir, name, t.key)
}

// checkClosed returns a localdirs.Refusal if the service has a file open for writing. After its removal, these writes would be lost unseen.
func (t *tree) checkClosed(name string) error {
	if !t.local.IsShared() {
		return nil
	}
	file, err := t.root.Open(name)
	if err != nil {
		return nil // what follows fails, too, or keeps the bytes
	}
	defer file.Close()
	if isOpen, _ := filestat.HasWriter(file); isOpen {
		return &localdirs.Refusal{Path: name, Reason: errors.New("the service has it open for writing, and the replicas have other content"),
			Remedy: "have the service close its files before it responds, and restart it"}
	}
	return nil
}
