package process

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// Root is the file system of a container image, which a sandbox has in place of the machine's files. The command's path, its working
// directory and its variables are those in the image; a path without a slash is looked up in its PATH there.
type Root struct {
	// Layers are directories in the format of overlayfs with userxattr, the lowest first. Nothing writes to them. What the program
	// writes outside of Volumes goes to Isolation.Run, which may have only its UpperDir at the start.
	Layers []string
	// Volumes are absolute and clean paths, of which none is below another. The volume /srv/notes is the directory srv/notes of
	// Isolation.Data, which must exist, and must not be reached by a symbolic link.
	Volumes []string
	// Files replace those of the image, by their absolute paths.
	Files map[string]string
	// UID and GID are the ids as which the program sees its user. Calls that would change an id or an owner succeed, and do nothing.
	UID, GID int
	// StopSignal asks the command to end. 0: SIGTERM.
	StopSignal syscall.Signal
	// IsFirst makes the command process 1, with a /proc of its own. Its end then kills the other processes, and it inherits their orphans.
	// Their ids begin at a random number, so that a pid file of an earlier start hardly ever names one. The command has no terminal.
	IsFirst bool
}

// MakeRun makes the Isolation.Run of an image, if it is missing. With an inherited setgid bit, the overlay's directories would get a group that the sandbox
// lacks, and its capabilities would not apply to them.
func MakeRun(run string) error {
	if err := os.MkdirAll(run, 0o700); err != nil {
		return err
	}
	return os.Chmod(run, 0o700)
}

// UpperDir returns the directory in an Isolation.Run that has what the program of an image has written outside of its volumes.
func UpperDir(run string) string { return filepath.Join(run, reaper.UpperName) }
