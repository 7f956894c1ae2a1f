package dirtar

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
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

// SetAttributes gives a file its mode and time of modification. Unlike os.Chtimes, it sets times after 2262. Where setgid is forbidden, as
// by the RestrictSUIDSGID of systemd, it does without.
func SetAttributes(path string, mode fs.FileMode, modified time.Time) error {
	accessed, _ := unix.TimeToTimespec(time.Now())
	at, err := unix.TimeToTimespec(modified)
	if err == nil {
		err = unix.UtimesNano(path, []unix.Timespec{accessed, at})
	}
	if err != nil {
		return &fs.PathError{Op: "chtimes", Path: path, Err: err}
	}
	if err := os.Chmod(path, mode); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return os.Chmod(path, mode&^fs.ModeSetgid)
}
