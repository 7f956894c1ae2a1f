package safedir

import (
	"context"
	"io/fs"
	"syscall"
)

// Usage returns how much of its disk a tree takes. hasMore says that it has directories which are too deep or cannot be read, and so
// may take any amount.
func (d *Dir) Usage(ctx context.Context) (bytes, files int64, hasMore bool) {
	const blockSize, nameMax = 512, 255
	top, err := d.Lstat(".")
	isClosed := func(dir fs.FileInfo) bool { return dir.Mode()&0o500 != 0o500 }
	hasMore = err == nil && isClosed(top)
	_ = d.Walk(".", func(name string, info fs.FileInfo) error { // after an error, the next call may see the rest
		stat := info.Sys().(*syscall.Stat_t)
		if files++; !info.IsDir() {
			bytes += stat.Blocks * blockSize / max(1, int64(stat.Nlink))
		} else if bytes += stat.Blocks * blockSize; isClosed(info) || len(name)+1+nameMax > pathMax {
			hasMore = true
			return fs.SkipDir
		}
		return ctx.Err()
	})
	return bytes, files, hasMore
}
