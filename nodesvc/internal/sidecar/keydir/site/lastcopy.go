package site

import (
	"errors"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/disk"
)

// A placement deletes a file whose stamp says that it was replicated. After damage to the store, that file may be the last copy. So it
// loses its stamp: it is then compared with the store, and set aside if it differs.

// These take the place of the index's tag, which is random, in the stamp of ".". They are on disks: never renumber them.
const (
	tagNew        = 0 // a shared service's directory is replicated as one that the service has just made
	tagDistrusted = 1
	tagLastCopy   = 2
)

// Distrust removes the stamps of the files that may be last copies, see keystate.Store.OnDamageEnd. No directory of the slot is open.
func (s *Site) Distrust(slot api.Slot, isAccepted bool) {
	keys, err := s.Keys(slot)
	for _, key := range keys {
		err = errors.Join(err, s.distrust(slot, key, isAccepted))
	}
	if err != nil {
		s.Config.Logger.Error("cannot protect the files of a slot that was damaged", "slot", slot, "error", err)
	}
}

func (s *Site) distrust(slot api.Slot, key []byte, isAccepted bool) error {
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	isStored := err != nil || version != 0
	if isStored && !isAccepted { // what a copy of the slot has is newer than the files
		return err
	}
	stamps := s.stampsOf(slot, key)
	root := stamps.Files["."]
	switch {
	case isStored || !isAccepted: // a key that a copy lacks may have been deleted
		root.Tag = tagDistrusted
	case s.IsShared():
		root.Tag = tagNew
	default:
		root.Tag = tagLastCopy
	}
	stamps.Files = map[string]disk.Stamped{".": root}
	if err := stamps.Save(); err != nil {
		return errors.Join(err, stamps.Truncate())
	}
	return nil
}

// IsLastCopy reports whether the store has lost a key's directory, and an operator has let its slot continue on this node, which has the files.
func (s *Site) IsLastCopy(slot api.Slot, key []byte) bool {
	version, err := s.Config.Store.DirectoryVersion(slot, key)
	return err == nil && version == 0 && s.HasData(slot, key) && s.stampsOf(slot, key).Files["."].Tag == tagLastCopy
}

func (s *Site) stampsOf(slot api.Slot, key []byte) *disk.Stamps {
	return disk.ReadStamps(filepath.Join(s.BaseOf(slot, key), disk.StampsName), key, s.Boot)
}
