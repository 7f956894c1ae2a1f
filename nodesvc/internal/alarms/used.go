package alarms

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// A slot whose alarms are lost looks like one that never had any. So each slot that has some on disk also has an empty file in a directory
// beside the database. The file is synced after the alarms, and removed before them.

// usedSuffix is added to the name of the database's directory.
const usedSuffix = ".used"

// usedSlots is that directory. Without a file system it does nothing.
type usedSlots struct {
	fs  scrub.FS
	dir string
}

func newUsedSlots(config StoreConfig) usedSlots {
	if config.Memory || config.Scratch {
		return usedSlots{}
	}
	return usedSlots{cmp.Or(config.FS, scrub.Disk), config.Dir + usedSuffix}
}

// ForgetUsed removes the record of which slots have alarms in a directory, after a version has used it that keeps no such record. Open
// writes it again.
func ForgetUsed(dir string) error { return scrub.Disk.RemoveAll(dir + usedSuffix) }

func (u usedSlots) path(slot api.Slot) string { return u.fs.PathJoin(u.dir, strconv.Itoa(int(slot))) }

// add ignores errors: the alarms work without the file.
func (u usedSlots) add(slot api.Slot) {
	if u.fs == nil || u.fs.MkdirAll(u.dir, 0o700) != nil {
		return
	}
	if file, err := u.fs.Create(u.path(slot), ""); err == nil {
		_ = file.Close()
	}
}

// sync makes the files that were added durable. It ignores errors, as add does.
func (u usedSlots) sync() {
	if u.fs != nil {
		_ = errors.Join(u.syncDir(u.dir), u.syncDir(u.fs.PathDir(u.dir)))
	}
}

func (u usedSlots) remove(slot api.Slot) error {
	if u.fs == nil {
		return nil
	}
	if _, err := u.fs.Stat(u.path(slot)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := u.fs.Remove(u.path(slot)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return u.syncDir(u.dir)
}

func (u usedSlots) syncDir(path string) error {
	dir, err := u.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// checkUnused returns an error if a slot that has no alarms should have some.
func (u usedSlots) checkUnused(slot api.Slot) error {
	if u.fs == nil {
		return nil
	}
	if _, err := u.fs.Stat(u.path(slot)); err != nil {
		return nil
	}
	return fmt.Errorf("%w: the alarms are missing that %s stands for", sticky.ErrDamaged, u.path(slot))
}
