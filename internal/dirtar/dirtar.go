// Package dirtar writes a directory as a tar archive, and reads one into a directory: files, subdirectories and symbolic links, with their
// modes and times. It is how the directory of a key enters and leaves a cluster. Neither way follows a link to outside.
package dirtar

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Header returns the header of a file. Equal files have equal headers, even with different owners. link is the target of a symbolic link.
func Header(name string, mode fs.FileMode, modified time.Time, size int64, link string) *tar.Header {
	h := &tar.Header{Name: name, Mode: int64(Bits(KeptMode(mode))), ModTime: modified, Format: tar.FormatPAX}
	switch {
	case mode.IsDir():
		h.Typeflag, h.Name = tar.TypeDir, name+"/"
	case mode&fs.ModeSymlink != 0:
		h.Typeflag, h.Linkname, h.Mode, h.ModTime = tar.TypeSymlink, link, 0o777, time.Unix(0, 0)
	default:
		h.Typeflag, h.Size = tar.TypeReg, size
	}
	return h
}

// Write writes the archive of a directory, depth first and in the order of the names. It leaves out sockets, pipes, and the index that
// SQLite keeps beside a log: readers change that, and SQLite rebuilds it.
func Write(w io.Writer, dir string) error { return WriteExcept(w, dir, nil) }

// WriteExcept is Write without the files and subdirectories for whose paths skip returns true. skip may be nil.
func WriteExcept(w io.Writer, dir string, skip func(path string) bool) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	archive := tar.NewWriter(w)
	if err := writeEntries(archive, root, ".", skip); err != nil {
		return err
	}
	return archive.Close()
}

func writeEntries(archive *tar.Writer, root *os.Root, dir string, skip func(string) bool) error {
	file, err := root.Open(dir)
	if err != nil {
		return err
	}
	names, err := file.Readdirnames(0)
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		if base, is := strings.CutSuffix(name, "-shm"); is && slices.Contains(names, base+"-wal") && isDatabase(root, path.Join(dir, base)) {
			continue
		}
		if skip != nil && skip(path.Join(dir, name)) {
			continue
		}
		if err := writeEntry(archive, root, path.Join(dir, name), skip); err != nil {
			return err
		}
	}
	return nil
}

func isDatabase(root *os.Root, name string) bool {
	const mark = "SQLite format 3\x00"
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	head := make([]byte, len(mark))
	_, err = file.ReadAt(head, 0)
	return err == nil && string(head) == mark
}

func writeEntry(archive *tar.Writer, root *os.Root, name string, skip func(string) bool) error {
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	link := ""
	switch kind := info.Mode().Type(); {
	case kind&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
		return nil
	case kind&fs.ModeDevice != 0:
		return fmt.Errorf("%s is a device; remove it", name)
	case kind&fs.ModeSymlink != 0:
		if link, err = root.Readlink(name); err != nil {
			return err
		}
		if err := checkLink(name, link); err != nil {
			return err
		}
	}
	if err := archive.WriteHeader(Header(name, info.Mode(), info.ModTime(), info.Size(), link)); err != nil || link != "" {
		return err
	}
	if info.IsDir() {
		return writeEntries(archive, root, name, skip)
	}
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err = io.CopyN(archive, file, info.Size()); err == io.EOF {
		err = fmt.Errorf("%s has changed while it was read", name)
	}
	return err
}

func checkLink(name, target string) error {
	if path.IsAbs(target) || !filepath.IsLocal(path.Join(path.Dir(name), target)) {
		return fmt.Errorf("%s is a symbolic link to %s, which is absolute or outside; replace it by a copy or by a relative link", name, target)
	}
	return nil
}

// Extract reads an archive into an empty directory. Directories that have no entry of their own get mode 0755.
func Extract(r io.Reader, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var dirs []*tar.Header
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return fmt.Errorf("cannot read the archive: %w", err)
		}
		if h.Name = path.Clean(h.Name); h.Name == "." || h.Typeflag == tar.TypeXGlobalHeader {
			continue
		}
		if err := extractEntry(root, h, archive); err != nil {
			return err
		}
		if h.Typeflag == tar.TypeDir {
			dirs = append(dirs, h)
		}
	}
	for _, h := range slices.Backward(dirs) { // last: they may be read-only, and new entries change their times
		if err := setAttributes(root, h); err != nil {
			return err
		}
	}
	return nil
}

func extractEntry(root *os.Root, h *tar.Header, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(h.Name), 0o755); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		return root.MkdirAll(h.Name, 0o700)
	case tar.TypeLink:
		return root.Link(h.Linkname, h.Name)
	case tar.TypeSymlink:
		if err := checkLink(h.Name, h.Linkname); err != nil {
			return err
		}
		return root.Symlink(h.Linkname, h.Name)
	case tar.TypeReg:
		file, err := root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		err = WriteSparse(file, func(w io.Writer) error { _, err := io.Copy(w, content); return err })
		return errors.Join(err, file.Close(), setAttributes(root, h))
	default:
		return fmt.Errorf("%s is no file, directory or link; leave it out of the archive", h.Name)
	}
}

// setAttributes is for a path that root has made, so no link leads from it to outside.
func setAttributes(root *os.Root, h *tar.Header) error {
	return SetAttributes(root.Name()+"/"+h.Name, KeptMode(h.FileInfo().Mode()), h.ModTime)
}

// RemoveAll is os.RemoveAll, also for directories that are read-only.
func RemoveAll(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	_ = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(name, 0o700) // the second attempt says what is in the way
		}
		return nil
	})
	return os.RemoveAll(dir)
}
