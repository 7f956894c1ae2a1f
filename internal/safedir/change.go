package safedir

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

// Mkdir makes a directory.
func (d *Dir) Mkdir(name string, mode fs.FileMode) error {
	return d.at("mkdir", name, func(dir int, base string) error { return unix.Mkdirat(dir, base, uint32(mode.Perm())) })
}

// MkdirAll makes a directory and those above it, unless they exist.
func (d *Dir) MkdirAll(name string, mode fs.FileMode) error {
	if info, err := d.Lstat(name); err == nil && info.IsDir() {
		return nil
	} else if parent := path.Dir(name); errors.Is(err, fs.ErrNotExist) && parent != name && d != Trusted {
		_ = d.MkdirAll(parent, mode) // otherwise the next call fails
	}
	return d.Mkdir(name, mode)
}

// Symlink makes a symbolic link.
func (d *Dir) Symlink(target, name string) error {
	return d.at("symlink", name, func(dir int, base string) error { return unix.Symlinkat(target, dir, base) })
}

// Link gives a file another name.
func (d *Dir) Link(existing, name string) error {
	return d.at("link", existing, func(from int, existing string) error {
		return d.at("link", name, func(to int, name string) error { return unix.Linkat(from, existing, to, name, 0) })
	})
}

// Rename moves a path to one in any directory of the same mount.
func (d *Dir) Rename(name string, to *Dir, newName string) error {
	return d.at("rename", name, func(from int, name string) error {
		return to.at("rename", newName, func(to int, newName string) error { return unix.Renameat(from, name, to, newName) })
	})
}

// Chmod sets a mode with its setgid and sticky bits. It fails for a symbolic link.
func (d *Dir) Chmod(name string, mode fs.FileMode) error {
	bits := uint32(mode.Perm())
	for _, special := range specialBits {
		if mode&special.mode != 0 {
			bits |= special.bit
		}
	}
	return d.at("chmod", name, func(dir int, base string) error { return chmod(dir, base, bits) })
}

// SetModified sets the time of modification. Unlike os.Chtimes, it sets times after 2262.
func (d *Dir) SetModified(name string, modified time.Time) error {
	return d.at("chtimes", name, func(dir int, base string) error {
		accessed, _ := unix.TimeToTimespec(time.Now())
		at, err := unix.TimeToTimespec(modified)
		if err != nil {
			return err
		}
		return unix.UtimesNanoAt(dir, base, []unix.Timespec{accessed, at}, unix.AT_SYMLINK_NOFOLLOW)
	})
}
