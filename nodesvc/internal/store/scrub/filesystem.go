package scrub

import "github.com/cockroachdb/pebble/v2/vfs"

// FS is the file system of a database, for packages that keep files beside it.
type FS = vfs.FS

// File is a file of an FS.
type File = vfs.File

// Disk is the FS of the machine.
var Disk = vfs.Default
