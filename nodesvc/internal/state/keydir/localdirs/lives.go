package localdirs

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keylife"
)

// lifePrefix begins the name of an empty file beside a key's directory. The rest of that name is the life whose files the directory has.
// A node that has missed the end of that life still knows whose files they are.
const lifePrefix = "life."

// LifeAt returns the life of the directory in a base, see BaseOf. It is empty if an earlier version has made the directory, or there is none.
func (s *Set) LifeAt(base string) api.Life {
	if s.IsShared() {
		return ""
	}
	dir, err := safedir.Trusted.OpenDir(base)
	if err != nil {
		return ""
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0) // after an error, the life is not known
	for _, name := range names {
		if life, isLife := strings.CutPrefix(name, lifePrefix); isLife {
			return api.Life(life)
		}
	}
	return ""
}

// NoteLife says that a key's directory has the files of the life that the store has. If that fails, the next placement tries again.
func (s *Set) NoteLife(slot api.Slot, key []byte) {
	base := s.BaseOf(slot, key)
	noted := s.LifeAt(base)
	stored, exists := s.storedLife(slot, key)
	if !exists || stored == "" || stored == noted {
		return
	}
	if noted != "" {
		_ = safedir.Trusted.Remove(filepath.Join(base, lifePrefix+string(noted)))
	}
	if file, err := safedir.Trusted.OpenFile(filepath.Join(base, lifePrefix+string(stored)), os.O_WRONLY|os.O_CREATE, 0o600); err == nil {
		_ = file.Close() // nothing was written
	}
}

// HasEnded reports whether a key's directory is that of a life which the store has deleted, or replaced by another one. That the store
// merely lacks the key proves nothing: it may have lost it.
func (s *Set) HasEnded(slot api.Slot, key []byte) bool {
	if s.IsShared() || s.Config.Store.IsDamaged(slot) {
		return false
	}
	stored, exists := s.storedLife(slot, key)
	noted := s.LifeAt(s.BaseOf(slot, key))
	switch {
	case exists && stored == "":
		return false
	case exists && noted != "":
		return noted != stored
	case exists && stored == api.LifeUnnamed:
		return false
	}
	return s.stampsOf(slot, key).Files["."].Tag == tagDeleted
}

// storedLife returns an empty life for a key whose life cannot be read, or that has no program of its own.
func (s *Set) storedLife(slot api.Slot, key []byte) (life api.Life, exists bool) {
	if s.IsShared() {
		return "", true
	}
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	if err != nil || version == 0 {
		return "", err != nil
	}
	life, err = keylife.Of(s.Config.Store, slot, key)
	isID := life == api.LifeUnnamed || !life.Began().IsZero() // it becomes a part of the names of files
	if err != nil || !isID {
		return "", true
	}
	return life, true
}
