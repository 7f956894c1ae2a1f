package dirwatch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const mask = unix.IN_CREATE | unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_ATTRIB | unix.IN_DELETE | unix.IN_MOVE |
	unix.IN_MOVE_SELF | unix.IN_ONLYDIR | unix.IN_EXCL_UNLINK |
	unix.IN_MASK_ADD // without it, Linux drops events for a moment when a watch is added again

var (
	errNoWatches = errors.New("no inotify watches are left; raise the sysctl fs.inotify.max_user_watches")
	errTwoNames  = errors.New("it is the same directory as another one; remove the symbolic link")
)

// Tree watches a directory and those below it.
type Tree struct {
	*queue
	config Config

	mu        sync.Mutex
	isClosed  bool
	root      fs.FileInfo // nil: it is not watched
	dirs      map[int32]string
	links     links
	unwatched map[string]error
	awaited   map[string]bool // links and mount points whose directories are missing: no event says when one comes
}

// New returns a Tree. The watch begins with the first call of Drain.
func New(config Config) (*Tree, error) {
	queue, err := newQueue()
	if err != nil {
		return nil, fmt.Errorf("cannot watch %s: %w", config.Root, err)
	}
	return &Tree{
		config: config, queue: queue,
		dirs: make(map[int32]string), links: newLinks(), unwatched: make(map[string]error), awaited: make(map[string]bool),
	}, nil
}

// Drain handles the events of everything that has happened before the call.
func (t *Tree) Drain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.drain()
}

// DrainRemoval is Drain for a caller that has found a file missing. A name vanishes a moment before its event is queued. Its directory
// stays locked until then, so reading the directory waits for the event.
func (t *Tree) DrainRemoval(path string) {
	for dir := filepath.Dir(path); len(dir) >= len(t.config.Root) && dir != "/"; dir = filepath.Dir(dir) {
		if file, err := os.Open(dir); err == nil {
			_, _ = file.Readdirnames(1)
			_ = file.Close()
		}
	}
	t.Drain()
}

func (t *Tree) drain() {
	if t.isClosed {
		return
	}
	t.readQueue()
	if t.root == nil {
		t.watchRoot()
	}
}

// Verify is Drain, and also notices what has no event: a file system that was mounted over the root, a parent that was renamed, and a
// directory that has come for a symbolic link.
func (t *Tree) Verify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.root != nil && !t.isClosed && t.isRootReplaced() {
		t.loseRoot()
	}
	t.drain()
	for path := range t.awaited {
		if _, err := os.Lstat(path); err != nil || t.isClosed {
			delete(t.awaited, path)
		} else if _, err := os.Stat(path); err == nil {
			delete(t.awaited, path)
			t.add(path, false, Created)
		}
	}
}

// Check returns why the writes to a file are not seen, or nil. It tries again to watch the file's directory.
func (t *Tree) Check(path string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renew(filepath.Dir(path))
	for dir := filepath.Dir(path); len(t.unwatched) > 0 && len(dir) >= len(t.config.Root) && dir != "/"; dir = filepath.Dir(dir) {
		if t.unwatched[dir] == nil {
			continue
		}
		if t.watch(dir, Created); t.unwatched[dir] != nil {
			return fmt.Errorf("cannot watch %s: %w", dir, t.unwatched[dir])
		}
	}
	return nil
}

// renew watches a directory again if it is another one by now. A file system that is mounted on it causes no event.
func (t *Tree) renew(dir string) {
	isOther := func() bool {
		watch, err := t.addWatch(dir)
		return err == nil && t.dirs[watch] != dir || err == errNoWatches
	}
	if t.isClosed || dir == t.config.Root || t.unwatched[dir] != nil || t.config.Skips(dir) || !isOther() {
		return
	}
	if t.drain(); t.root != nil && t.unwatched[dir] == nil && isOther() {
		t.unwatch(dir)
		t.watch(dir, Created)
	}
}

// Close ends the watch. Wait has returned by then.
func (t *Tree) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isClosed {
		return nil
	}
	t.isClosed = true
	return t.queue.close()
}

func (t *Tree) watchRoot() {
	if info, err := os.Stat(t.config.Root); err == nil {
		t.root = info
		t.watch(t.config.Root, Found)
	}
}

func (t *Tree) isRootReplaced() bool {
	now, err := os.Stat(t.config.Root)
	return err != nil || !os.SameFile(now, t.root)
}

func (t *Tree) loseRoot() {
	t.unwatch(t.config.Root)
	t.root = nil
	t.config.Handle(Event{Op: RootLost, Path: t.config.Root})
}

// watch watches a directory and those below it, and reports their files with op. It adds the watch before it lists, so that each file
// is in the list or has an event.
func (t *Tree) watch(dir string, op Op) {
	wasReported := t.unwatched[dir] != nil
	delete(t.unwatched, dir)
	entries, err := t.addDirectory(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) {
		if t.unwatched[dir] = err; !wasReported {
			t.config.Handle(Event{Op: Unwatched, Path: dir, Err: err})
		}
	}
	for _, entry := range entries {
		t.add(filepath.Join(dir, entry.Name()), entry.IsDir(), op)
	}
}

func (t *Tree) addDirectory(dir string) ([]os.DirEntry, error) {
	watch, err := t.addWatch(dir)
	if err != nil {
		return nil, err
	}
	if other, isKnown := t.dirs[watch]; isKnown && other != dir {
		if isSameFile(other, dir) {
			return nil, errTwoNames
		}
		t.config.Handle(Event{Op: DirectoryMoved, Path: other}) // it has kept its watch, and the event of its move is still to come
	}
	t.dirs[watch] = dir
	return os.ReadDir(dir)
}

func (t *Tree) addWatch(dir string) (int32, error) { return t.queue.add(dir, mask) }

// add watches a new directory, or reports a new file.
func (t *Tree) add(path string, isDir bool, op Op) {
	if !isDir && t.config.Follows(path) {
		info, err := os.Stat(path)
		if isDir = err == nil && info.IsDir(); err != nil {
			t.awaited[path] = true
		}
	}
	switch {
	case !isDir:
		t.config.Handle(Event{Op: op, Path: path})
	case !t.config.Skips(path):
		t.watch(path, op)
	}
}

// unwatch forgets a directory and those below it, and reports whether it was watched.
func (t *Tree) unwatch(dir string) (wasWatched bool) {
	below := dir + "/"
	for watch, path := range t.dirs {
		if path == dir || strings.HasPrefix(path, below) {
			wasWatched = true
			delete(t.dirs, watch)
			if !t.links.uses(watch) {
				t.queue.remove(watch)
			}
		}
	}
	return wasWatched
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
