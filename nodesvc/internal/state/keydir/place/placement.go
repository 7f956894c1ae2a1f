package place

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// comparedMax is by how many bytes an unknown file can exceed the stored one, and still be compared: its log may have shrunk it.
	comparedMax = 1 << 30

	reasonUnknown = "it has writes from just before its program or the sidecar ended, or from while neither was running"
	remedyCheck   = "it usually has only writes that no response has confirmed, but may have one that the sidecar has missed; " +
		"take what you need from the copy, then delete the copy"
	remedyMissed = "it may have an acknowledged write that the sidecar has missed; take what you need from the copy, then delete the copy"
)

// placement makes a directory equal to the store. It examines each path, removes those that are wrong, and creates those that are missing.
type placement struct {
	placer    *Placer
	local     *localdirs.Set
	stored    *dirstore.Stored
	leftovers Leftovers
	began     time.Time

	tree     tree
	guard    guard
	verifier verifier
	aside    aside

	hasEnded  bool // the directory is that of another life than the store has
	isWake    bool // a program is about to use the files
	isRewake  bool // and its key was compared as a whole lately
	isRemoval bool // the files go, so no audit follows

	before     map[string]filestat.Stamped
	stamps     *filestat.Stamps          // of the files that are right
	linked     map[uint64]string         // a file that is right, for each group of hard links
	linkStamps map[uint64]filestat.Stamp // of files with hard links, by inode: removing one name changes the stamp of the others
	examined   map[string]filestat.Stamp // of the files that are right and not in unchanged, when that was found
	unchanged  map[string]fs.FileInfo    // of paths that are right, as long as nothing can have changed them
	removed    map[string]bool           // files that had bytes
	excluded   []string
	missed     []string // databases that may have a write which the capture has missed
	isChanged  bool
}

func (pl *Placer) newPlacement(slot api.Slot, key []byte, leftovers Leftovers) (*placement, error) {
	stored, err := pl.local.Stored(slot, key)
	if err != nil {
		return nil, err
	}
	base := pl.local.BaseOf(slot, key)
	count := len(stored.Index.Entries)
	p := &placement{
		placer: pl, local: pl.local, stored: stored, leftovers: leftovers,
		stamps: filestat.ReadStamps(filepath.Join(base, filestat.StampsName), key, pl.local.Boot),
		linked: make(map[uint64]string), linkStamps: make(map[uint64]filestat.Stamp),
		examined: make(map[string]filestat.Stamp), removed: make(map[string]bool),
		began: time.Now(), unchanged: make(map[string]fs.FileInfo, count),
	}
	p.tree = tree{local: pl.local, key: key, name: keystate.Name{Slot: slot, Key: key}, base: base, data: pl.local.DataOf(slot, key)}
	p.guard = guard{local: pl.local, tree: &p.tree, stored: stored, stamps: p.stamps, number: &pl.guardNumber}
	p.verifier = verifier{local: pl.local, tree: &p.tree, stored: stored, unverified: make(map[string]bool)}
	p.aside = aside{local: pl.local, tree: &p.tree, leftovers: &p.leftovers, byKey: &pl.copies}
	p.before = p.stamps.Files
	p.stamps.Files = make(map[string]filestat.Stamped, count+1)
	p.stamps.Files["."] = filestat.Stamped{Tag: stored.Index.Tag, IsExact: true}
	p.tree.root, _ = safedir.Trusted.Sub(p.tree.data) // removeWrong finds out why
	if !pl.local.IsShared() {
		p.guard.read(p.before)
	}
	p.hasEnded = p.tree.root != nil && pl.local.HasEnded(slot, key)
	hasStamps := len(p.before) > 1 // after damage to the store it has none, and its files may be last copies
	if p.hasEnded && hasStamps {
		p.leftovers.Discard = true
	}
	return p, nil
}

func (p *placement) close() {
	if p.verifier.scan != nil {
		_ = p.verifier.scan.Close() // each read has returned its error
	}
	p.stored.Close()
	p.tree.root.Close()
}

// checkWanted returns an error if a wake is interrupted. Other placements clean up.
func (p *placement) checkWanted() error {
	if !p.isWake {
		return nil
	}
	return p.local.CheckWanted(p.tree.key, p.began)
}

func (p *placement) removeAll() (err error) {
	p.local.Config.Audits.Forget(p.tree.name)
	p.isRemoval = true
	if p.local.IsShared() || !p.leftovers.Discard {
		err = p.removeWrong()
	}
	if p.guard.isLost {
		err = filestat.IgnoreMissing(err)
	}
	return errors.Join(err, p.removeIf(err == nil))
}

func (p *placement) removeIf(isSafe bool) error {
	if !isSafe {
		return nil
	}
	if p.local.IsShared() {
		if err := p.removeRight(); err != nil {
			return err
		}
	}
	p.placer.forgetComparison(p.tree.key)
	return p.local.Config.Trash.Discard(safedir.Trusted, p.tree.base, p.tree.key)
}

// wake is run for a program that is about to use the files.
func (p *placement) wake() error {
	p.isWake = true
	p.isRewake = p.placer.wasComparedLately(p.tree.key)
	if err := p.run(); err != nil {
		return err
	}
	p.noteComparison()
	return nil
}

// run makes the directory equal to the store.
func (p *placement) run() error {
	if err := p.removeWrong(); err != nil {
		return err
	}
	err := p.guard.makeDirectories()
	p.tree.root.Close()
	if err == nil {
		p.tree.root, err = safedir.Trusted.Sub(p.tree.data)
	}
	if err != nil {
		return err
	}
	p.local.NoteLife(p.tree.name.Slot, p.tree.key)
	paths := slices.DeleteFunc(p.stored.Index.Paths(), p.local.Config.Exclude.Have)
	if err := p.createMissing(paths); err != nil {
		return err
	}
	p.removeExcluded()
	for _, name := range slices.Backward(paths) { // directories last: they may be read-only, and new entries change their times
		if err := p.finish(p.stored.Index.Entries[name].Entry); err != nil {
			return err
		}
	}
	if maps.Equal(p.before, p.stamps.Files) {
		return nil
	}
	return p.stamps.Save()
}

// removeExcluded removes the files that are not replicated, unless the directory is as the program has left it: they may be caches of
// what has changed since.
func (p *placement) removeExcluded() {
	if p.isChanged || p.leftovers.AreTooLarge || p.before["."].Tag != p.stored.Index.Tag {
		for _, name := range p.excluded {
			_ = p.local.Config.Trash.Discard(p.tree.root, name, p.tree.key) // the program can use what is left
		}
	}
}
