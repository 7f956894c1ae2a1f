package outside

import (
	"bytes"
	"errors"
	"io/fs"
	"os"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/xattr"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// equalizeFile gives a file the bytes, mode, time and extended attributes of another, and reports whether any of these differed. check can end it.
func equalizeFile(source *os.File, info fs.FileInfo, to *safedir.Dir, name string, check func() error) (differs bool, err error) {
	target, err := to.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrPermission) && to.Chmod(name, 0o600) == nil {
		target, err = to.OpenFile(name, os.O_RDWR, 0)
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	before, err := target.Stat()
	if err != nil {
		return false, err
	}
	if before.Size() != info.Size() {
		if err := target.Truncate(info.Size()); err != nil {
			return false, err
		}
	}
	isWritten, err := equalizeBytes(source, target, info.Size(), before.Size(), check)
	if err != nil {
		return false, err
	}
	hadOthers, err := equalizeExtended(source, target)
	if err != nil {
		return false, err
	}
	differs = isWritten || hadOthers || before.Size() != info.Size() || !before.ModTime().Equal(info.ModTime())
	if differs || before.Mode() != info.Mode().Perm() {
		err = dirtar.SetAttributes(to, name, info.Mode().Perm(), info.ModTime())
	}
	return differs, err
}

// equalizeBytes writes only the blocks that differ, so holes stay holes. The target has zeros beyond its former size.
func equalizeBytes(source, target *os.File, size, formerSize int64, check func() error) (isWritten bool, err error) {
	first, second := filestat.Buffers.Get().(*[filestat.ReadSize]byte), filestat.Buffers.Get().(*[filestat.ReadSize]byte)
	defer filestat.Buffers.Put(first)
	defer filestat.Buffers.Put(second)
	for offset := int64(0); offset < size; offset += filestat.ReadSize {
		length := min(filestat.ReadSize, size-offset)
		wanted, present := first[:length], second[:length]
		clear(present)
		err := errors.Join(check(), filestat.ReadAt(source, wanted, offset))
		if err == nil && offset < formerSize {
			err = filestat.ReadAt(target, present, offset)
		}
		if err == nil && !bytes.Equal(wanted, present) {
			isWritten = true
			_, err = target.WriteAt(wanted, offset)
		}
		if err != nil {
			return false, err
		}
	}
	return isWritten, nil
}

// equalizeExtended leaves out the attributes with which overlayfs describes a file. They must not come from a key's directory.
func equalizeExtended(source, target *os.File) (differs bool, err error) {
	attributes, err := xattr.Of(source)
	if err != nil {
		return false, err
	}
	return attributes.Without("user.overlay.").Put(target)
}

// equalizeDirectory makes a directory in place of anything else, with the mode and extended attributes of another. Its owner can always
// change it.
func equalizeDirectory(from *safedir.Dir, name string, mode fs.FileMode, to *safedir.Dir, toName string) error {
	present, err := to.Lstat(toName)
	if err != nil || !present.IsDir() {
		if err := errors.Join(filestat.IgnoreMissing(to.Remove(toName)), to.Mkdir(toName, 0o700)); err != nil {
			return err
		}
	}
	mode = mode&^fs.ModeSetgid | 0o700
	if present == nil || present.Mode() != fs.ModeDir|mode { // otherwise the event would call for one more pass
		if err := to.Chmod(toName, mode); err != nil {
			return err
		}
	}
	source, err := from.OpenDir(name)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := to.OpenDir(toName)
	if err != nil {
		return err
	}
	defer target.Close()
	_, err = equalizeExtended(source, target)
	return err
}

// equalizeLink gives a path the target of a symbolic link, and reports whether it had another.
func equalizeLink(from *safedir.Dir, name string, to *safedir.Dir, toName string) (differs bool, err error) {
	target, err := from.Readlink(name)
	if err != nil {
		return false, err
	}
	if present, _ := to.Readlink(toName); present == target {
		return false, nil
	}
	return true, errors.Join(filestat.IgnoreMissing(to.Remove(toName)), to.Symlink(target, toName))
}
