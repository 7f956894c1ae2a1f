// Package outside keeps the files that the program of a container image writes outside of its volumes. Overlayfs puts them into the
// program's upper directory, and that directory ends with the program. So this package copies them into
// dirstore.OutsideDir of the key's directory, where package keydir replicates them like any other file.
//
//  1. Before a start, the key's files give way to those of a new image, and move into new volumes (copies.go).
//  2. The rest are copied into the empty upper directory (restore.go).
//  3. Once the program is ready, events say which paths have changed (files.go).
//  4. Each pass of a cut looks at these paths (survey.go), and copies them (copy.go) unless they are half written (writers.go), or notes
//     their deletion (deleted.go). The cut ends only after a pass that has found nothing new in either directory, so the volumes and these files are
//     of one moment.
//
// A name says nothing about a file, because users choose the names of their uploads. So only the system's directories for temporary files,
// logs and caches are left out (rules.go), and files that provably belong to a running process (locks.go).
//
// What a start writes is not kept, because the next start writes it again. There are two exceptions. A start takes a directory for
// complete that it has filled before, so such a directory is kept as a whole, or not at all. And a start that removes a kept file may have
// converted it, so all that it has written is kept.
//
// Both directories are untrusted input, and only package safedir leads into them.
//
// The copies are ordinary files, so the store and the archive need no format for them. The upper directory cannot be a part of the key's
// directory, because SQLite's locks stay in the overlay, and so do the events of writes before Linux 6.5. The copies cannot be a further
// layer, because a layer must not change while it is mounted. And most entrypoints do not survive a read-only root.
package outside
