// Package dirwatch reports what happens to the files below a directory. Linux queues an event inside the system call that causes it
// (inotify), so Drain names every file that was written before the call, at a cost that does not depend on the number of files.
//
// It does not see writes through a memory mapping, or through a hard link in another directory. It knows nothing of what files mean.
package dirwatch

// Op is what has happened to a file.
type Op uint8

// Ops. A rename is Removed for one name and Created for the other.
const (
	Created    Op = iota + 1
	Written       // or truncated
	Closed        // by a process that had it open for writing
	Attributes    // its mode, owner or times have changed
	Removed
	// Found is a file that was there when the watch of the root began, or began again after Overflow.
	Found
	// DirectoryMoved says that a directory has left with its files, which have no events of their own.
	DirectoryMoved
	// Overflow says that events were lost. Found follows for every file.
	Overflow
	// RootLost says that the root was removed, replaced or unmounted. The watch begins again when there is another one.
	RootLost
	// Unwatched is a directory that cannot be watched.
	Unwatched
	// Opened is reported by a Set only. From then on, the file may change through a memory mapping.
	Opened
	// Unlinked is reported by a Set only, just before the Removed of a name that was deleted and not renamed.
	Unlinked
)

// Event is something that has happened to a file.
type Event struct {
	Op   Op
	Path string
	// IsLinked says that the event is also reported for a symbolic link to the file, see Tree.Link.
	IsLinked bool
	Err      error // why a directory is Unwatched
}

// Config configures a Tree. Its functions are called one at a time, and must not call the Tree.
type Config struct {
	Root string // absolute; it need not exist yet
	// Handle gets the events in their order.
	Handle func(Event)
	// Skips reports whether a directory is left out.
	Skips func(dir string) bool
	// Follows reports whether a symbolic link at the path counts as the directory to which it leads.
	Follows func(path string) bool
}
