package localdirs

import (
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A placement deletes a file whose stamp says that it was replicated. After damage to the store, that file may be the last copy. So it
// loses its stamp: it is then compared with the store, and set aside if it differs.

// These take the place of the index's tag, which is random, in the stamp of ".". They are on disks: never renumber them.
const (
	tagNew        = 0 // a shared service's directory is replicated as one that the service has just made
	tagDistrusted = 1 // the slot has been damaged since the last placement
	tagLastCopy   = 2 // see IsLastCopy
	tagDeleted    = 3 // the store lacks the directory for another reason than damage, so it never becomes a last copy
)

// ProtectLastCopies has the stamps follow the store's damage and deletions. It is called before the node opens.
func (s *Set) ProtectLastCopies() {
	store := s.Config.Store
	store.OnDamage(s.forEachKey(s.distrust))
	store.OnAccept(s.forEachKey(s.markLastCopy))
	store.OnRestore(s.forEachKey(s.markDeleted))
	store.OnDelete(func(slot api.Slot, key []byte) { s.logUnmarked(slot, s.markDeleted(slot, key)) })
}

func (s *Set) forEachKey(mark func(api.Slot, []byte) error) func(api.Slot) {
	return func(slot api.Slot) {
		keys, err := s.Keys(slot)
		s.logUnmarked(slot, err)
		for _, key := range keys {
			s.logUnmarked(slot, mark(slot, key))
		}
	}
}

func (s *Set) logUnmarked(slot api.Slot, err error) {
	if err != nil {
		s.Config.Logger.Error("cannot note whether a directory may be the last copy of its key", "slot", slot, "error", err)
	}
}

// distrust removes the stamps of all files. The directory is not open.
func (s *Set) distrust(slot api.Slot, key []byte) error {
	stamps := s.stampsOf(slot, key)
	if stamps.Files["."].Tag == tagDeleted { // the key may have returned since, if the log was applied again
		return stamps.Reset(tagDeleted)
	}
	return stamps.Reset(tagDistrusted)
}

// markLastCopy has a directory replicated again if the store has lost it. The directory is not open.
func (s *Set) markLastCopy(slot api.Slot, key []byte) error {
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	if err != nil || version != 0 {
		return err
	}
	stamps := s.stampsOf(slot, key)
	switch {
	case stamps.Files["."].Tag != tagDistrusted:
		return nil
	case s.IsShared():
		return stamps.Reset(tagNew)
	}
	return stamps.Reset(tagLastCopy)
}

// markDeleted marks a directory that a whole store no longer has. Its removal may come much later, or never after a crash.
func (s *Set) markDeleted(slot api.Slot, key []byte) error {
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	if err != nil || version != 0 {
		return err
	}
	stamps := s.stampsOf(slot, key)
	if tag := stamps.Files["."].Tag; tag == tagNew || tag == tagDeleted {
		return nil
	}
	return filestat.IgnoreMissing(stamps.Retag(tagDeleted))
}

// IsLastCopy reports whether the store has lost a key's directory, and an operator has let its slot continue on this node, which has the files.
func (s *Set) IsLastCopy(slot api.Slot, key []byte) bool {
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	return err == nil && version == 0 && s.HasData(slot, key) && s.stampsOf(slot, key).Files["."].Tag == tagLastCopy
}

func (s *Set) stampsOf(slot api.Slot, key []byte) *filestat.Stamps {
	return filestat.ReadStamps(filepath.Join(s.BaseOf(slot, key), filestat.StampsName), key, s.Boot)
}
