package bucket

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// syncedDirsMax is how many directories a bucket remembers. An archive has three.
const syncedDirsMax = 64

// syncedDirs knows the directories whose parents this process has synced.
//
// Any process may remove an empty directory and create it again, and the new one often gets the same inode number. So syncedDirs keeps the
// last object that this process has written to each. While that exists, neither its directory nor a parent can have been removed.
type syncedDirs struct {
	mu   sync.Mutex
	last map[string]writtenObject // by directory
}

type writtenObject struct {
	path string
	info fs.FileInfo
}

// has reports whether the parents of a directory were synced after it was created.
func (s *syncedDirs) has(dir string) bool {
	s.mu.Lock()
	last, found := s.last[dir]
	s.mu.Unlock()
	if !found {
		return false
	}
	info, err := os.Lstat(last.path)
	return err == nil && os.SameFile(info, last.info) && info.ModTime().Equal(last.info.ModTime())
}

// add records an object whose directory and parents are synced.
func (s *syncedDirs) add(object writtenObject) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil || len(s.last) >= syncedDirsMax {
		s.last = make(map[string]writtenObject)
	}
	s.last[filepath.Dir(object.path)] = object
}
