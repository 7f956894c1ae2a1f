package dirwatch

import (
	"os"

	"golang.org/x/sys/unix"
)

// readQueue handles the events that are queued.
func (t *Tree) readQueue() { t.queue.read(t.handle) }

func (t *Tree) overflow() {
	if t.root == nil {
		return
	}
	if t.isRootReplaced() {
		t.loseRoot()
		return
	}
	t.config.Handle(Event{Op: Overflow})
	t.watch(t.config.Root, Found)
}

func (t *Tree) handle(watch int32, event uint32, name string) {
	dir, isWatched := t.dirs[watch]
	switch {
	case event&unix.IN_Q_OVERFLOW != 0:
		t.overflow()
	case dir == t.config.Root && event&(unix.IN_IGNORED|unix.IN_MOVE_SELF) != 0:
		t.loseRoot()
	case event&unix.IN_IGNORED != 0:
		if delete(t.dirs, watch); isWatched && t.config.Follows(dir) {
			t.awaited[dir] = true
		}
	case event&unix.IN_MOVE_SELF != 0 && isWatched && isLink(dir):
		t.unwatch(dir)
		t.awaited[dir] = true
	case name != "":
		links := t.links.byTarget[target{watch, name}]
		for _, link := range links {
			t.config.Handle(Event{Op: opOf(event), Path: link.path + link.suffix})
		}
		if isWatched {
			t.handleEntry(event, join(dir, name), len(links) > 0)
		}
	}
}

// handleEntry handles the event of a file or directory.
func (t *Tree) handleEntry(event uint32, path string, isLinked bool) {
	op, isDir := opOf(event), event&unix.IN_ISDIR != 0
	if op == Created || op == Removed {
		t.links.remove(path)
	}
	mayHaveFiles := isDir && event&unix.IN_MOVED_FROM != 0 || !isDir && op == Removed && t.config.Follows(path)
	switch {
	case op == Created && !isLinked:
		t.add(path, isDir, Created)
	case mayHaveFiles && t.unwatch(path):
		t.config.Handle(Event{Op: DirectoryMoved, Path: path})
		if info, err := os.Lstat(path); err == nil { // after RENAME_EXCHANGE, the event of its arrival has come first
			t.add(path, info.IsDir(), Created)
		}
	case isDir && op == Removed:
		delete(t.unwatched, path)
	case !isDir:
		t.config.Handle(Event{Op: op, Path: path, IsLinked: isLinked})
	}
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&os.ModeSymlink != 0
}

func opOf(event uint32) Op {
	switch {
	case event&(unix.IN_CREATE|unix.IN_MOVED_TO) != 0:
		return Created
	case event&(unix.IN_DELETE|unix.IN_MOVED_FROM) != 0:
		return Removed
	case event&unix.IN_MODIFY != 0:
		return Written
	case event&unix.IN_CLOSE_WRITE != 0:
		return Closed
	case event&unix.IN_OPEN != 0:
		return Opened
	default:
		return Attributes
	}
}

// join is filepath.Join for a clean directory and a name.
func join(dir, name string) string {
	if dir == "/" {
		return dir + name
	}
	return dir + "/" + name
}
