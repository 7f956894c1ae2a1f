package dirtar

import (
	"errors"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
)

// special are the bits beside the permissions that a directory keeps. A file keeps none: its owner changes on the way.
var special = map[fs.FileMode]uint16{fs.ModeSetgid: unix.S_ISGID, fs.ModeSticky: unix.S_ISVTX}

// KeptMode returns what is kept of a mode.
func KeptMode(mode fs.FileMode) fs.FileMode {
	if mode.IsDir() {
		return ModeOf(Bits(mode))
	}
	return mode.Perm()
}

// Bits returns a mode as Unix has it.
func Bits(mode fs.FileMode) uint16 {
	bits := uint16(mode.Perm())
	for flag, bit := range special {
		if mode&flag != 0 {
			bits |= bit
		}
	}
	return bits
}

// ModeOf is the reverse of Bits.
func ModeOf(bits uint16) fs.FileMode {
	mode := fs.FileMode(bits).Perm()
	for flag, bit := range special {
		if bits&bit != 0 {
			mode |= flag
		}
	}
	return mode
}

// SetAttributes gives a file its mode and time of modification. Where setgid is forbidden, as by the RestrictSUIDSGID of systemd, it does
// without.
func SetAttributes(dir *safedir.Dir, name string, mode fs.FileMode, modified time.Time) error {
	if err := dir.SetModified(name, modified); err != nil {
		return err
	} else if err := dir.Chmod(name, mode); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return dir.Chmod(name, mode&^fs.ModeSetgid)
}
