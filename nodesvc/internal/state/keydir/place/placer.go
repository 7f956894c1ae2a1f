package place

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// Placer places the directories of a localdirs.Set. Calls for one key do not overlap.
type Placer struct {
	local       *localdirs.Set
	copies      sync.Map      // key → *copies
	compared    sync.Map      // key → time.Time, see rewake.go
	guardNumber atomic.Uint64 // of the last guard that was listed first
}

// New returns a Placer.
func New(local *localdirs.Set) *Placer { return &Placer{local: local} }

// Placed is a directory that is ready for its capture.
type Placed struct {
	Guard  string // its path; empty: there is none
	Index  *dirstore.Index
	Stamps *filestat.Stamps
	// Unverified are the files that were not compared with the store, and have to be at their first use.
	Unverified map[string]bool
	// Missed are the databases that may have a write which the capture has missed.
	Missed []string
	// Listed describes plain files as long as no program runs. It is nil if one is about to, or for a shared service.
	Listed map[string]fs.FileInfo
}

// ForProgram makes a key's directory equal to the store, and verifies its files. It is empty if the store has none.
func (pl *Placer) ForProgram(slot api.Slot, key []byte) (*Placed, error) {
	return pl.prepare(slot, key, (*placement).wake)
}

// ForAudit is ForProgram for a caller that gives the files to no program. It trusts their stamps.
func (pl *Placer) ForAudit(slot api.Slot, key []byte) (*Placed, error) {
	return pl.prepare(slot, key, (*placement).run)
}

// AsItIs changes no file of a directory that only the service has changed since it was last equal to the store. If the store has
// changed meanwhile, or the disk has changed a file, the error is localdirs.ErrOutdated.
func (pl *Placer) AsItIs(slot api.Slot, key []byte) (*Placed, error) {
	return pl.prepare(slot, key, (*placement).resume)
}

// AsLastCopy changes no file of a directory that the store has lost, so all of them count as new.
func (pl *Placer) AsLastCopy(slot api.Slot, key []byte) (*Placed, error) {
	return pl.prepare(slot, key, func(*placement) error { return nil })
}

func (pl *Placer) prepare(slot api.Slot, key []byte, run func(*placement) error) (*Placed, error) {
	p, err := pl.newGuarded(slot, key)
	if err != nil {
		return nil, err
	}
	defer p.close()
	if err := run(p); err != nil {
		return nil, err
	}
	placed := &Placed{Guard: p.guard.path, Index: p.stored.Index, Stamps: p.stamps, Unverified: p.verifier.unverified, Missed: p.missed}
	if !p.isWake && !pl.local.IsShared() {
		placed.Listed = p.unchanged
	}
	return placed, nil
}

// Leftovers says what becomes of files with bytes that were never replicated.
type Leftovers struct {
	// Discard deletes them, because no client relies on them. Otherwise they are set aside.
	Discard bool
	// AreTooLarge says that they would fill the disk. Excluded files are deleted then, and so are others beyond AsideBytesMax.
	AreTooLarge bool
	// Reason says why they were not replicated. It may be empty.
	Reason string
}

// Clean removes from a key's directory whatever differs from the store.
func (pl *Placer) Clean(slot api.Slot, key []byte, leftovers Leftovers) error {
	pl.forgetComparison(key) // a damaged file may have ended the program
	p, err := pl.newPlacement(slot, key, leftovers)
	if err != nil {
		return err
	}
	defer p.close()
	if p.guard.isLost || p.hasEnded {
		return p.removeAll()
	}
	if err := p.removeWrong(); err != nil || !p.stored.Exists() {
		return errors.Join(err, p.removeIf(err == nil))
	}
	p.removeExcluded()
	for name := range p.stamps.Files {
		if e := p.stored.Index.Entries[name]; e.Kind.HasContent() {
			err = errors.Join(err, p.finish(e.Entry))
		}
	}
	return errors.Join(err, filestat.IgnoreMissing(p.stamps.Save()))
}

// Remove removes a key's directory from this node. The store keeps what it has.
func (pl *Placer) Remove(slot api.Slot, key []byte, leftovers Leftovers) error {
	p, err := pl.newPlacement(slot, key, leftovers)
	if err != nil {
		return err
	}
	defer p.close()
	return p.removeAll()
}
