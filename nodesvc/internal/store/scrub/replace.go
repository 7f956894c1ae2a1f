package scrub

import (
	"errors"
	"strings"
)

// The directories of a repair, in that of the database. The new database has the first three names in turn, so that a start after a
// crash knows how far the repair has come.
const (
	copyingDir  = "repair.copying"  // it is not complete
	copiedDir   = "repair.copied"   // the damaged files move to leavingDir
	enteringDir = "repair.entering" // its own files move to their place
	leavingDir  = "repair.leaving"

	// KeptDir has the files that the first repair has replaced, in keptFirst, and those of the last one after it.
	KeptDir   = "damaged"
	keptFirst = "first"
	keptLast  = "last"
)

// finishRepair puts a complete copy in the place of the database, if there is one.
func (d *Database) finishRepair() (err error) {
	if err := d.fs.RemoveAll(d.path(copyingDir)); err != nil { // no erasure would find a copy that a crash has interrupted
		return err
	}
	if d.exists(copiedDir) {
		if err = d.moveFiles("", leavingDir); err == nil {
			err = d.rename(copiedDir, enteringDir)
		}
	}
	if err == nil && d.exists(enteringDir) {
		if err = d.moveFiles(enteringDir, ""); err == nil {
			err = errors.Join(d.fs.RemoveAll(d.path(enteringDir)), d.syncDir())
		}
	}
	if err != nil || !d.exists(leavingDir) {
		return err
	}
	kept := d.fs.PathJoin(KeptDir, keptFirst)
	if d.exists(kept) {
		kept = d.fs.PathJoin(KeptDir, keptLast)
	}
	if err := errors.Join(d.fs.MkdirAll(d.path(KeptDir), 0o700), d.fs.RemoveAll(d.path(kept))); err != nil {
		return err
	}
	return d.rename(leavingDir, kept)
}

// moveFiles durably moves the files of a database. It leaves its lock, and what its user has put there.
func (d *Database) moveFiles(from, to string) error {
	names, err := d.fs.List(d.path(from))
	err = errors.Join(err, d.fs.MkdirAll(d.path(to), 0o700))
	for _, name := range names {
		isNumbered := numberOf(name, "", logSuffix)+numberOf(name, manifestPrefix, "")+numberOf(name, "OPTIONS-", "") > 0
		if err == nil && (isNumbered || isTable(name) || strings.HasPrefix(name, "marker.") || name == receiptsDir) {
			err = d.fs.Rename(d.path(from, name), d.path(to, name))
		}
	}
	return errors.Join(err, d.syncDir(to), d.syncDir(from))
}

func (d *Database) rename(from, to string) error {
	if err := d.fs.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return d.syncDir()
}
