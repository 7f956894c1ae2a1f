package keydir

import (
	"hash/maphash"
	"math"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// versionPending stands for the version of a cut that is being replicated.
const versionPending = math.MaxUint64

// baseline is what the last cut has left for the next one: what the store has of a directory, and what cuts have learned about its files.
type baseline struct {
	host   *Host
	tree   *tree
	events *events

	index     *dirstore.Index
	stamps    *filestat.Stamps
	hashes    map[keystate.FileID][]uint64 // of the stored pages of plain files, as far as they were needed
	writers   map[string]*writer           // of the plain files that are open for writing
	notes     fileNotes
	touched   touches
	extended  []extended // see recheck.go
	grown     int64      // bytes, see budget.allow
	deletedAt time.Time  // when a cut has last retained files

	stopBegan           time.Time // see Directory.NoteStop; zero: the program has got no signal
	hasSoughtAttributes bool      // see markUnstoredAttributes

	// Any goroutine reads these.
	restores    uint64      // of the slot, before the directory was placed
	isUnaudited atomic.Bool // a round has not ended
}

func (b *baseline) check() error {
	before := b.events.storedVersion()
	version, err := b.host.Local.Config.Store.DirectoryVersion(b.tree.slot, b.tree.key)
	if err != nil {
		return err
	}
	isOwn := before == versionPending || before != b.events.storedVersion() || before == version
	if !isOwn || b.host.restoresOf(b.tree.slot) != b.restores {
		return localdirs.ErrOutdated
	}
	return nil
}

func (b *baseline) isSandboxed() bool {
	return b.index.Form == dirstore.FormSandboxed || b.index.Form == dirstore.FormImage
}

func (b *baseline) standing() audit.Standing {
	if b.isUnaudited.Load() {
		return audit.Unaudited
	}
	return audit.Audited
}

func (b *baseline) noteWrite() {
	b.host.Local.Config.Audits.Written(b.tree.name(), b.standing())
	b.isUnaudited.Store(true)
}

// hashesOf returns the hashes of the pages that the store has of a plain file.
func (b *baseline) hashesOf(stored dirstore.Entry) ([]uint64, error) {
	if hashes, areKnown := b.hashes[stored.ID]; areKnown || stored.Kind != dirstore.KindPlain {
		return hashes, nil
	}
	files, err := b.host.Local.Config.Store.Directory(b.tree.slot, b.tree.key)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	pages := hasher{seed: b.host.seed}
	if err := dirstore.WriteContent(&pages, files, stored); err != nil {
		return nil, err
	}
	b.hashes[stored.ID] = pages.hashes
	return pages.hashes, nil
}

// hasher keeps the hash of each write.
type hasher struct {
	seed   maphash.Seed
	hashes []uint64
}

func (h *hasher) Write(page []byte) (int, error) {
	h.hashes = append(h.hashes, maphash.Bytes(h.seed, page))
	return len(page), nil
}

// acceptPlain notes that the store has a version in place of base. lacksHashes says that the version has only those of its end.
func (b *baseline) acceptPlain(v *version, base dirstore.Entry, lacksHashes bool) {
	b.hashes[v.ID] = v.hashes
	if lacksHashes {
		delete(b.hashes, v.ID)
	}
	b.noteExtended(v, base)
	isAppended := lacksHashes || v.lags
	b.notes.change(v.Path, func(n *fileNote) {
		n.isAppended = isAppended
		n.isUnverified = false
		n.mayBeHalf = false
		n.restsAt = filestat.Stamp{}
		if !v.restsBriefly {
			n.restsAt = v.restsAt
		}
		if b.host.Local.IsShared() {
			n.habit = max(n.habit, v.habitSince(base))
		}
	})
	if w := b.writers[v.Path]; w != nil {
		w.habit = max(w.habit, appends)
		w.isShared = w.isShared && isAppended
	}
}
