package layer

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
)

// opaqueAttribute marks a directory for an overlay that is mounted with userxattr.
const opaqueAttribute = "user.overlay.opaque"

// Unpack writes the layer into an empty directory, which the caller removes after an error. It needs no privilege: it drops owners,
// devices, pipes, extended attributes, and the setuid and setgid bits.
func (r *Reader) Unpack(dir string) error {
	root, err := safedir.Open(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	u := unpacker{root: root, content: r, buffer: make([]byte, 256<<10)}
	if err := root.Chmod(".", 0o755); err != nil {
		return err
	}
	if err := r.Each(u.write); err != nil {
		return err
	}
	return u.finish()
}

type unpacker struct {
	root     *safedir.Dir
	content  io.Reader
	buffer   []byte
	dirs     []Entry
	removals []Entry
}

func (u *unpacker) write(entry Entry) error {
	if entry.Replaces {
		if err := u.root.Remove(entry.Path); err != nil {
			return err
		}
	}
	switch entry.Kind {
	case Directory:
		u.dirs = append(u.dirs, entry)
		return u.root.MkdirAll(entry.Path, 0o700)
	case Symlink:
		return u.root.Symlink(entry.Target, entry.Path)
	case HardLink:
		return u.root.Link(entry.Target, entry.Path)
	case Whiteout, Opaque:
		u.removals = append(u.removals, entry)
		return nil
	default:
		return u.writeFile(entry)
	}
}

func (u *unpacker) writeFile(entry Entry) error {
	file, err := u.root.OpenFile(entry.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{file}, u.content, u.buffer) // the file's own ReadFrom would allocate a buffer
	return errors.Join(err, file.Chmod(entry.Mode), file.Close(), u.root.SetModified(entry.Path, entry.Modified))
}

// finish comes last, because a removal does not concern the layer's own files, and each new file changes the time of its directory.
func (u *unpacker) finish() error {
	for _, entry := range u.removals {
		if err := u.hideLower(entry.Path); err != nil {
			return fmt.Errorf("cannot mark %q as removed, which needs a file system such as ext4 or XFS, not overlayfs or NFS: %w", entry.Path, err)
		}
	}
	for _, entry := range u.dirs {
		if err := errors.Join(u.root.Chmod(entry.Path, entry.Mode), u.root.SetModified(entry.Path, entry.Modified)); err != nil {
			return err
		}
	}
	return nil
}

// hideLower has overlayfs show nothing of the lower layers at a path.
func (u *unpacker) hideLower(name string) error {
	info, err := u.root.Lstat(name)
	isAbsent := errors.Is(err, fs.ErrNotExist)
	if !isAbsent && (err != nil || !info.IsDir()) {
		return err // a file hides them anyway
	}
	if isAbsent {
		parent, err := u.root.Sub(path.Dir(name))
		if err != nil {
			return err
		}
		defer parent.Close()
		return unix.Mknod(parent.Path(path.Base(name)), unix.S_IFCHR, 0)
	}
	dir, err := u.root.OpenDir(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	return unix.Fsetxattr(int(dir.Fd()), opaqueAttribute, []byte("y"), 0)
}
