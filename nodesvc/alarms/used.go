package alarms

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/sticky"
)

// A slot whose alarms are lost looks like one that never had any. So each slot that has some on disk also has an empty file in a directory
// beside the database. A crash may take the file, but does not bring it back.

// usedSuffix is added to the name of the database's directory.
const usedSuffix = ".used"

// usedSlots is that directory. Without a file system it does nothing.
type usedSlots struct {
	fs  vfs.FS
	dir string
}

func newUsedSlots(config StoreConfig) usedSlots {
	if config.Memory || config.Scratch {
		return usedSlots{}
	}
	return usedSlots{cmp.Or(config.FS, vfs.Default), config.Dir + usedSuffix}
}

func (u usedSlots) path(slot api.Slot) string { return u.fs.PathJoin(u.dir, strconv.Itoa(int(slot))) }

// add ignores errors: the alarms work without the file.
func (u usedSlots) add(slot api.Slot) {
	if u.fs == nil || u.fs.MkdirAll(u.dir, 0o700) != nil {
		return
	}
	if file, err := u.fs.Create(u.path(slot), vfs.WriteCategoryUnspecified); err == nil {
		_ = file.Close()
	}
}

func (u usedSlots) remove(slot api.Slot) error {
	if u.fs == nil {
		return nil
	}
	if err := u.fs.Remove(u.path(slot)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	dir, err := u.fs.OpenDir(u.dir)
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
