package reaper

import (
	"os"
	"syscall"
)

// devicesOptions give /dev the size that it has in Docker.
const devicesOptions = "mode=755,size=64m"

var (
	// deviceFiles and deviceDirs are what an image has of its sandbox's /dev.
	deviceFiles = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"}
	deviceDirs  = []string{"/dev/pts", "/dev/shm"}
	// deviceLinks are paths, each with its target.
	deviceLinks = [][2]string{
		{"/dev/stdin", "/proc/self/fd/0"}, {"/dev/stdout", "/proc/self/fd/1"}, {"/dev/stderr", "/proc/self/fd/2"},
		{"/dev/fd", "/proc/self/fd"}, {"/dev/core", "/proc/kcore"}, {"/dev/ptmx", "pts/ptmx"},
	}
)

// makeDevices makes a /dev below a directory. A program can write there, as a daemon for syslog does. The /dev of bwrap has no limit.
func makeDevices(above string) error {
	if err := syscall.Mkdir(above+"/dev", 0o755); err != nil {
		return err
	}
	if err := syscall.Mount("tmpfs", above+"/dev", "tmpfs", syscall.MS_NOSUID|syscall.MS_NODEV, devicesOptions); err != nil {
		return err
	}
	for _, path := range deviceFiles {
		if err := os.WriteFile(above+path, nil, 0o644); err != nil {
			return err
		}
	}
	for _, path := range deviceDirs {
		if err := syscall.Mkdir(above+path, 0o755); err != nil {
			return err
		}
	}
	for _, path := range append(deviceFiles, deviceDirs...) {
		if err := syscall.Mount(path, above+path, "", syscall.MS_BIND, ""); err != nil {
			return err
		}
	}
	for _, link := range deviceLinks {
		if err := syscall.Symlink(link[1], above+link[0]); err != nil {
			return err
		}
	}
	return nil
}
