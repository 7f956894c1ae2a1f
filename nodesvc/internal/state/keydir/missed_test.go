//go:build linux

package keydir

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// newSharedPair returns a pair in which one service has all directories.
func newSharedPair(t *testing.T) *pair {
	p := newPair(t, func(c *localdirs.Config) {
		root := t.TempDir()
		c.Scratch, c.Locate = t.TempDir(), func(key []byte) string { return filepath.Join(root, string(key)) }
	})
	p.program = Service{}
	return p
}

func (p *pair) resume() {
	p.t.Helper()
	var err error
	p.Directory, err = p.here.Resume(1, key)
	check(p.t, err)
}

// mapFile opens a file and maps its beginning, until the test ends.
func mapFile(t *testing.T, path string, size int) (*os.File, []byte) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	check(t, err)
	mapped, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err)
	t.Cleanup(func() { check(t, unix.Munmap(mapped), file.Close()) })
	return file, mapped
}

func lockRange(t *testing.T, file *os.File, kind int16, start, length int64) {
	check(t, unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: start, Len: length}))
}

// TestCommitEndsBeforeSleep: the last cut came between a commit's last frame and its header in the index, which has no event.
func TestCommitEndsBeforeSleep(t *testing.T) {
	const writerLock, inUseLock, sharedLock = 120, 128, 1<<30 + 2
	p := newSharedPair(t)
	p.here.watches.Stop() // only cuts read the log: the host must not see the header that the test takes back
	p.here.running.Wait()
	db := connectLarge(t, p.at("app.db"))
	file, _ := mapFile(t, p.at("app.db"), 1)
	index, header := mapFile(t, p.at("app.db-shm"), 96)
	lockRange(t, file, unix.F_RDLCK, sharedLock, 510) // the connection's own locks end with each close in this process
	lockRange(t, index, unix.F_RDLCK, inUseLock, 1)
	p.cut()
	before := string(header)
	_, err := db.Exec(insertRow)
	check(t, err)
	after := string(header)
	copy(header, before)
	lockRange(t, index, unix.F_WRLCK, writerLock, 1)
	p.cut()
	copy(header, after)
	lockRange(t, index, unix.F_UNLCK, writerLock, 1)
	p.Sleep()
	p.resume()
	p.Touch("app.db") // as keyfiles does for the closes of Sleep
	p.Touch("app.db-shm")
	p.cut()
	if rows := countRows(t, p.elsewhere()+"/app.db"); rows != 2 {
		t.Errorf("the replicas have %d rows", rows)
	}
}

// TestMappingOutlastsSleep: a write to a page that is dirty has no event, and changes no time.
func TestMappingOutlastsSleep(t *testing.T) {
	p := newSharedPair(t)
	p.write("state", "first")
	_, mapped := mapFile(t, p.at("state"), 5)
	p.isImpatient = true
	copy(mapped, "other")
	p.wantReplicated()
	p.Sleep()
	p.resume()
	p.cut()
	copy(mapped, "third")
	p.cut()
	if content, err := os.ReadFile(p.elsewhere() + "/state"); string(content) != "third" {
		t.Errorf("the replicas have %q, %v", content, err)
	}
}

// TestWrittenNameIsRemoved: the only events of a write are those of a hard link that is gone.
func TestWrittenNameIsRemoved(t *testing.T) {
	p := newPair(t)
	p.write("a", "first")
	check(t, os.Link(p.at("a"), p.at("b")))
	p.cut()
	p.write("b", "other")
	check(t, os.Remove(p.at("b")))
	p.wantReplicated()
}
