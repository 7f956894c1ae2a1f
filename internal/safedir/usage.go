package safedir

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"syscall"
)

// Usage returns how much of its disk a tree takes. A tree that is too deep, or that has a directory which cannot be read, may hide
// anything, and so takes more than any disk has.
func (d *Dir) Usage(ctx context.Context) (bytes, files int64) {
	const blockSize, unknown = 512, math.MaxInt64 / 4
	err := d.Walk(".", func(name string, info fs.FileInfo) error {
		stat := info.Sys().(*syscall.Stat_t)
		if info.IsDir() {
			bytes += stat.Blocks * blockSize
		} else {
			bytes += stat.Blocks * blockSize / max(1, int64(stat.Nlink))
		}
		files++
		return ctx.Err()
	})
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENAMETOOLONG) {
		return unknown, unknown
	}
	return bytes, files
}
