package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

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
	// Limit (sqlite): the size from which each replica keeps a ready file of a database.
	standbySizeMin = 32 << 20
	// standbyPageMin is a page that only databases have that may be so large.
	standbyPageMin = standbySizeMin / keystate.PageSizeMax
)

func isLarge(content dbformat.Content) bool { return dbformat.SizeOf(content) >= standbySizeMin }

func (d *database) keepStandbyCurrent() error {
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

// placeStandby puts the standby in place. The error is fs.ErrNotExist if there is none.
func (d *database) placeStandby(content dbformat.Content, wrong pageSet, mode fs.FileMode) (mark dbfile.Mark, err error) {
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

// turnIntoStandby makes the locked file the standby. It has nothing that the replicas lack.
func (d *database) turnIntoStandby() (isGone bool, err error) {
	d.giveUpContent()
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
