//go:build chaos

package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// The small disk is an image file that continues to exist after the run. It is little larger than a node's reserve.
const (
	diskSize     = 1536 << 20 // bytes
	lowFree      = 256 << 20  // free bytes of a disk with little space: less than a node's reserve, 1 GiB
	fillAttempts = 64         // other writers may free or take space at the same time
)

// SmallDisk is a small file system, mounted at a directory.
type SmallDisk struct{ dir string }

// fillName is the file that takes up the space.
const fillName = "fill"

// MountSmallDisk mounts the image at the directory. It makes the image first if necessary.
func MountSmallDisk(image, dir string) (*SmallDisk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot make small disk: %w", err)
	}
	if _, err := os.Stat(image); errors.Is(err, fs.ErrNotExist) {
		if err := makeImage(image); err != nil {
			return nil, err
		}
	}
	if output, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("cannot mount small disk: %w: %s", err, output)
	}
	d := &SmallDisk{dir: dir}
	return d, d.Free() // an interrupted run may have left the file
}

func makeImage(image string) error {
	file, err := os.Create(image + ".new")
	if err != nil {
		return fmt.Errorf("cannot make small disk: %w", err)
	}
	if err := errors.Join(file.Truncate(diskSize), file.Close()); err != nil {
		return fmt.Errorf("cannot make small disk: %w", err)
	}
	if output, err := exec.Command("mkfs.ext4", "-q", "-m", "0", image+".new").CombinedOutput(); err != nil {
		return fmt.Errorf("cannot make small disk: %w: %s", err, output)
	}
	return os.Rename(image+".new", image)
}

// Fill leaves only so many bytes free.
func (d *SmallDisk) Fill(leaves uint64) error {
	file, err := os.OpenFile(filepath.Join(d.dir, fillName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("cannot fill disk: %w", err)
	}
	defer file.Close()
	var end int64
	for range fillAttempts {
		free, err := d.left()
		if err != nil || free <= leaves {
			return err
		}
		piece := int64(max(4096, (free-leaves)/2))
		switch err := syscall.Fallocate(int(file.Fd()), 0, end, piece); {
		case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EINTR):
		case err != nil:
			return fmt.Errorf("cannot fill disk: %w", err)
		default:
			end += piece
		}
	}
	return nil
}

func (d *SmallDisk) left() (uint64, error) {
	var facts syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &facts); err != nil {
		return 0, fmt.Errorf("cannot determine free disk space: %w", err)
	}
	return facts.Bavail * uint64(facts.Bsize), nil
}

// Free undoes Fill.
func (d *SmallDisk) Free() error {
	if err := os.Remove(filepath.Join(d.dir, fillName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot free disk: %w", err)
	}
	return nil
}

// Empty deletes all files.
func (d *SmallDisk) Empty() error {
	entries, err := os.ReadDir(d.dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.dir, entry.Name())))
	}
	return err
}

// Unmount unmounts the disk.
func (d *SmallDisk) Unmount() error { return syscall.Unmount(d.dir, 0) }
