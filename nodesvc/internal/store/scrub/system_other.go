//go:build !linux

package scrub

import "github.com/cockroachdb/pebble/v2/vfs"

// dropCache does nothing: reads may get what the kernel has cached.
func dropCache(vfs.File) {}

// cacheByPage does nothing.
func cacheByPage(vfs.File) {}

// mapped returns the file itself.
func mapped(file vfs.File) vfs.File { return file }
