package sqlite

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// A large database takes long to be written. So a node that holds a replica keeps a file of it, the standby, beside the place where the
// service would look for it, and keeps it current. When the node begins to serve the database, it only moves the file.

const (
	// standbySizeMin is how large a database must be, in bytes. A smaller one is written in a fraction of a second.
	standbySizeMin = 32 << 20
	// standbyPageMin is a page that only databases have that may be so large.
	standbyPageMin = standbySizeMin / keystate.PageSizeMax
)

// preparation says whether this node could serve a slot at once. The Replicator's lock guards it.
type preparation struct {
	changes    uint64 // after which a standby has to be compared or written as a whole, since the process has started
	covered    uint64 // how many of them the standbys include, plus one
	isScanned  bool   // the keys with large databases are in memory
	hasReplica bool   // the store had databases of the slot then
	isBehind   bool   // a large database has changed since the standbys were last updated
}

func isLarge(content dbformat.Content) bool { return dbformat.SizeOf(content) >= standbySizeMin }

// isPrepared reports whether a request for the slot would not have to wait until large files are written, see nodesvc.Preparer.
func (r *Replicator) isPrepared(number api.Slot) bool {
	r.mu.Lock()
	p := r.slot(number).preparation
	r.mu.Unlock()
	if p.covered > 0 || p.changes > 0 {
		return p.covered == p.changes+1
	}
	return r.config.Store.Size(number) < standbySizeMin // nothing has looked at the slot's files yet
}

// weigh reports whether a database is large after a change of these pages, as far as the change tells, and whether its standby has to be
// compared or written as a whole. Other changes do not keep the node from serving the slot: they could follow each other all the time.
func (r *Replicator) weigh(name keystate.Name, numbers []uint32) (isLarge, isLargeChange bool) {
	switch {
	case name.Key == nil:
		return false, r.config.Store.Size(name.Slot) >= standbySizeMin
	case numbers != nil && (len(numbers) == 0 || slices.Max(numbers) < standbyPageMin):
		return false, false
	}
	info, _ := r.config.Store.Info(name)              // after an error the node stops
	if info.Size < standbySizeMin && numbers == nil { // a standby from before the start has to go
		_, err := os.Lstat(standbyOf(r.config.Pattern.PathOf(name.Slot, name.Key, name.File)))
		return err == nil, false
	}
	return info.Size >= standbySizeMin, info.Size >= standbySizeMin && numbers == nil
}

// standBy brings the standbys up to date.
func (r *Replicator) standBy() {
	var behind []*slotFiles
	r.mu.Lock()
	for _, s := range r.slots {
		if p := s.preparation; !p.isScanned || p.isBehind || p.covered != p.changes+1 {
			behind = append(behind, s)
		}
	}
	r.mu.Unlock()
	for _, s := range behind {
		if r.ctx.Err() == nil {
			s.standBy()
		}
	}
}

func (s *slotFiles) standBy() {
	r := s.replicator
	r.mu.Lock()
	before := s.preparation
	s.preparation.isScanned, s.preparation.isBehind = true, false
	r.mu.Unlock()
	if !before.isScanned {
		s.findLarge()
	}
	r.mu.Lock()
	keys := slices.Collect(maps.Values(s.keys))
	keys = slices.DeleteFunc(keys, func(k *keyFiles) bool {
		return !slices.ContainsFunc(k.databases, func(d *database) bool { return d.isLarge })
	})
	r.mu.Unlock()
	isDone := true
	for _, k := range keys {
		isDone = (s.isServed() || k.ifFree(k.standBy)) && isDone
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.preparation.isBehind = s.preparation.isBehind || !isDone; isDone {
		s.preparation.covered = before.changes + 1
	}
}

// findLarge brings the keys with large databases into memory.
func (s *slotFiles) findLarge() {
	r, hasReplica := s.replicator, false
	for info, err := range r.config.Store.Infos(s.number) {
		if hasReplica = true; err == nil && info.Size >= standbySizeMin {
			r.mu.Lock()
			s.key(info.Key).add(info.File).isLarge = true
			r.mu.Unlock()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.preparation.hasReplica = hasReplica
}

// standBy keeps a key's large databases current while another node serves them. The caller has the turn.
func (k *keyFiles) standBy() {
	if k.slot.isServed() {
		return
	}
	for _, d := range k.list() {
		if err := d.standBy(); err != nil { // the node may have to serve the database all the same
			if d.isFirst(err.Error()) {
				k.replicator.logger.Warn("cannot keep a standby of a large database", "path", d.path, "error", err)
			}
		}
	}
}

func (d *database) standBy() error {
	r := d.replicator
	r.mu.Lock()
	isNeeded := d.isLarge && !d.wrong.isEmpty() && d.key.change == nil && !d.isUnsettled
	r.mu.Unlock()
	if !isNeeded || d.kept.path != "" || d.isForeign() {
		return nil
	}
	return d.takeWrong(d.updateStandby)
}

func (d *database) updateStandby(content *keystate.Database, wrong pageSet, isOutdated bool) error {
	if content == nil || !isLarge(content) {
		d.setWrong()
		defer d.setLarge(content)
		return d.removeStandby()
	}
	if e, isKnown := d.entry(); isKnown { // the file is still in its place
		if e.IsOffered {
			d.setWrong()
			return nil
		}
		if isCurrent, err := d.isCurrent(content, isOutdated); err != nil || isCurrent {
			return err
		}
		return d.restore(content, wrong, 0)
	}
	d.checkStandbyStamp(content, wrong)
	return d.writeStandby(content, wrong, func(*dbfile.File) error { return nil })
}

func (d *database) setLarge(content *keystate.Database) {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.isLarge = content != nil && isLarge(content)
}

func (d *database) standbyPath() string { return standbyOf(d.path) }

func standbyOf(path string) string {
	return filepath.Join(filepath.Dir(path), dbpath.StandbyDir, filepath.Base(path))
}

func (d *database) removeStandby() error {
	d.standbyStamp = dbfile.Stamp{}
	err := dbdisk.Remove(d.standbyPath(), 0)
	if d.replicator.matcher.IsOfKey(d.path) {
		_ = os.Remove(filepath.Dir(d.standbyPath())) // if it is empty: the service may want to remove the key's directory
	}
	return err
}

// writeStandby makes the standby equal to content, and calls then with it, locked.
func (d *database) writeStandby(content dbformat.Content, wrong pageSet, then func(*dbfile.File) error) (err error) {
	path := d.standbyPath()
	defer func() {
		if d.standbyStamp, _ = dbfile.StampOf(path); dbdisk.IsUnreadable(err, path) {
			d.discardStandby(err)
			err = errors.Join(err, fs.ErrNotExist)
		}
	}()
	stamp, err := dbfile.StampOf(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err = makeDirectory(filepath.Dir(path)); err == nil {
			_, err = dbfile.Create(path, 0, content)
		}
		return err
	}
	file, err := dbfile.Open(path, dbfile.NewActivity(stamp, func() {}), dbfile.Mark{Stamp: stamp}) // no other program uses it
	if err != nil {
		return err
	}
	defer file.Close()
	if err := file.Lock(0); err != nil {
		return err
	}
	if err := file.Put(content, wrong.sorted()); err != nil {
		return err
	}
	return then(file)
}

// moveFromStandby puts the standby in place. The error is fs.ErrNotExist if there is none.
func (d *database) moveFromStandby(content dbformat.Content, wrong pageSet, mode fs.FileMode) (mark dbfile.Mark, err error) {
	d.checkStandbyStamp(content, wrong)
	if _, err := os.Lstat(d.standbyPath()); err != nil {
		return mark, err
	}
	err = d.writeStandby(content, wrong, func(file *dbfile.File) error {
		if mark = file.Mark(); mode != 0 {
			_ = os.Chmod(d.standbyPath(), mode) // only the file's owner may
		}
		if err := file.Move(d.path); err != nil {
			return err
		}
		d.activity.Settle()
		return nil
	})
	if err == nil {
		err = d.removeStandby()
	}
	return mark, err
}

// moveToStandby makes the locked file the standby. It has nothing that the replicas lack.
func (d *database) moveToStandby() (isGone bool, err error) {
	d.giveUp()
	err = d.takeWrong(func(content *keystate.Database, wrong pageSet, _ bool) error {
		d.setLarge(content)
		return d.put(content, wrong)
	})
	if err != nil || isLink(d.path) {
		return false, err
	}
	if err := makeDirectory(filepath.Dir(d.standbyPath())); err != nil {
		return false, err
	}
	if err = d.file.Move(d.standbyPath()); errors.Is(err, errors.ErrUnsupported) { // it has another name
		d.setWrong()
		err = d.file.Remove()
	}
	d.standbyStamp, _ = dbfile.StampOf(d.standbyPath())
	return err == nil, err
}
