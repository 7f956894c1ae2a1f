package outside

import (
	"os"
	"path"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// mark says why a pass has to look at a path.
type mark uint8

const (
	markPolled  mark = 1 << iota // it may have changed without an event
	markOpened                   // it may be open for writing
	markClosed                   // by a writer
	markWritten                  // its content, mode or time has changed
	markNew                      // it has come to its path, with all below it, or belongs to something that has
	markBelow                    // all below it is to be looked at
)

// Files are those of one start of a program. Usage may be called at any time; the other methods, one at a time.
type Files struct {
	tree      tree
	image     Image
	upperPath string
	since     int64 // see Begin
	// deleted are the image's paths that the program or its start has deleted. Those of the program are marked in the key's directory.
	deleted, marked map[string]bool
	locks           []Lock
	hasProcess      func(id int) bool // see Begin

	// Follow sets these.
	follower    Follower
	upper       *safedir.Dir
	polled      map[string]bool // paths that can change without an event
	writers     map[string]*writer
	ofProcesses map[string]filestat.Stamp // see isOfProcess
	watches     int
	isListed    bool // a pass has seen all that the start has written

	mu    sync.Mutex // events are handled with the lock of the watches, so none of their methods is called with this one
	marks map[string]mark
}

// Follower is what Files need from the capture of their key's directory.
type Follower struct {
	Data       *safedir.Dir // the key's directory
	Watches    *dirwatch.Set
	WatchesMax int // each pass lists the directories beyond that; 0: there is no limit
	// HasWriteEvents says that the kernel reports writes through an overlay to its upper directory. Otherwise each pass lists all of that.
	HasWriteEvents bool
	// StampsMappings is filestat.StampsMappings for the upper directory.
	StampsMappings func() bool
	// Notice is called at an event, with the path of the file's copy if the event is a change, and otherwise with "". It must not wait.
	Notice func(changed string)
}

// Begin says from which time of the file system on the program's writes are kept. hasProcess reports whether one of its processes has an
// id, as it sees that itself. Begin is called before Follow.
func (f *Files) Begin(since time.Time, hasProcess func(id int) bool) {
	f.since, f.hasProcess = since.UnixNano(), hasProcess
}

// Follow prepares the calls of Copy. After a success, the caller calls Close.
func (f *Files) Follow(follower Follower) (err error) {
	f.follower = follower
	f.polled = make(map[string]bool)
	f.writers = make(map[string]*writer)
	f.ofProcesses = make(map[string]filestat.Stamp)
	f.marks = map[string]mark{".": markBelow}
	f.upper, err = safedir.Trusted.Sub(f.upperPath)
	return err
}

// Close ends the watch.
func (f *Files) Close() {
	for _, n := range f.tree.nodes {
		f.unwatch(n)
	}
	f.upper.Close()
}

// Usage returns how much of the upper directory has a copy in the key's.
func (f *Files) Usage() (bytes, files int64) { return f.tree.keptBytes.Load(), f.tree.keptFiles.Load() }

// MayChange reports whether Copy may find something without a further call of Notice.
func (f *Files) MayChange() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.marks) > 0 || len(f.polled) > 0 || !f.follower.HasWriteEvents
}

// watch begins to watch a directory, or has each pass list it. What is listed afterwards is complete, or has events.
func (f *Files) watch(dir *node, file *os.File) {
	var watch *dirwatch.Watch
	if dir.watch != nil || f.follower.WatchesMax == 0 || f.watches < f.follower.WatchesMax {
		watch, _ = f.follower.Watches.Add(file, func(entry string, op dirwatch.Op) { f.note(dir, entry, op) }) // the machine may have no watch left
	}
	f.unwatch(dir)
	if watch == nil {
		f.polled[dir.name] = true
		return
	}
	dir.watch = watch
	f.watches++
}

func (f *Files) unwatch(n *node) {
	delete(f.polled, n.name)
	if n.watch != nil {
		f.follower.Watches.Remove(n.watch)
		n.watch = nil
		f.watches--
	}
}

var marksOfOps = [...]mark{
	dirwatch.Opened: markOpened, dirwatch.Closed: markClosed, dirwatch.Attributes: markWritten, dirwatch.Written: markWritten,
	dirwatch.Created: markWritten | markNew | markBelow, dirwatch.Removed: markWritten | markBelow, dirwatch.Unlinked: markWritten,
}

// note records an event. A write to a temporary file costs no cut.
func (f *Files) note(dir *node, entry string, op dirwatch.Op) {
	if op == dirwatch.Overflow {
		f.addMark(".", markBelow)
		f.follower.Notice("")
		return
	}
	name, m := path.Join(dir.name, entry), marksOfOps[op]
	mayBeData := dir.mayHaveData(entry)
	mayBeDirectory := m&markBelow != 0 && !dir.hasOnlySessions()
	if !mayBeData && !mayBeDirectory || f.image.covers(name) {
		return
	}
	f.addMark(name, m)
	if mayBeData && m&markWritten != 0 {
		f.follower.Notice(copyOf(name))
	} else {
		f.follower.Notice("")
	}
}

func (f *Files) addMark(name string, m mark) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marks[name] |= m
}

// takeMarks returns the marks of everything that has happened before the call, and clears them.
func (f *Files) takeMarks() map[string]mark {
	f.follower.Watches.Drain()
	f.mu.Lock()
	defer f.mu.Unlock()
	marks := f.marks
	f.marks = make(map[string]mark)
	return marks
}

// forgetOpen clears the mark of a pass's own open of a file. The pass asks afterwards whether the file has a writer.
func (f *Files) forgetOpen(name string) {
	f.follower.Watches.Drain()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marks[name] &^= markOpened
	if f.marks[name] == 0 {
		delete(f.marks, name)
	}
}

// copyOf returns the path that a file of the upper directory has in the key's.
func copyOf(name string) string { return path.Join(dirstore.OutsideDir, name) }
