package keyfiles

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A request may write the files of other keys, and closes them before it responds. So a response waits for the files of all keys that
// were closed, renamed or removed while its request was in the service. It does not wait for those that are open, such as another tenant's
// upload: see hurry.go. Package crosswrites says when it fails without a file.

// closedFiles is the part of a change that responses of other keys wait for. The Keeper's lock guards it.
type closedFiles struct {
	last    uint64 // the Keeper's clock; 0: there are none
	paths   map[string]bool
	writes  crosswrites.Writes
	waiters []*sync.WaitGroup
	hasLost bool // one of the paths has gone since the round began
}

func (c *closedFiles) add(other closedFiles) {
	c.last = max(c.last, other.last)
	c.writes.Add(other.writes)
	c.waiters = append(c.waiters, other.waiters...)
	if c.paths == nil {
		c.paths = other.paths
	} else {
		maps.Copy(c.paths, other.paths)
	}
}

// end tells the requests the result of a round. If that has failed, another one follows.
func (c *closedFiles) end(requests *crosswrites.Tracker, result error, hasFailed bool) {
	switch problem, isProblem := errors.AsType[*api.Problem](result); {
	case !isProblem:
		requests.Stored(c.writes)
	case hasFailed:
		requests.Delay(c.writes, problem)
	default:
		requests.Lose(c.writes, problem)
	}
	c.release()
}

// release ends the wait of the responses.
func (c *closedFiles) release() {
	for _, waiter := range c.waiters {
		waiter.Done()
	}
	c.waiters = nil
}

// noteForOthers records an event for the responses of other keys. The Keeper is locked.
func (k *key) noteForOthers(path string, op dirwatch.Op, isClaimed bool) {
	keeper, closed := k.keeper, &k.change.closed
	isRemoval := op == dirwatch.Removed || op == dirwatch.DirectoryMoved
	writes := keeper.crossWrites.Note(crosswrites.Write{Key: k.name, HasData: !isRemoval, IsKnown: k.isKnown})
	switch {
	case isRemoval:
		delete(closed.paths, path)
		k.running.closed.hasLost = k.running.closed.hasLost || op == dirwatch.DirectoryMoved || k.running.closed.paths[path]
	case op != dirwatch.Closed && isOpen(filepath.Join(k.path, path)): // another event will follow
		return
	case closed.paths == nil:
		closed.paths = map[string]bool{path: true}
	default:
		closed.paths[path] = true
	}
	keeper.clock++
	closed.last = keeper.clock
	closed.writes.Add(writes)
	keeper.withClosed[k] = struct{}{}
	if !isClaimed {
		keeper.lastUnclaimed = keeper.clock
	}
}

// isKnown implements crosswrites.Write.IsKnown. The Keeper is locked.
func (k *key) isKnown() bool {
	if _, isPlaced := k.keeper.placed[k.name]; isPlaced {
		return true
	}
	return k.keeper.node.View() != nil && k.keeper.dirs.Placer.WasPlaced(k.slot(), []byte(k.name))
}

// isOpen reports whether a process has a file open for writing. No event tells a new file from one that was renamed into place.
func isOpen(path string) bool {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	hasWriter, err := filestat.HasWriter(file)
	return hasWriter && err == nil
}

// loseClosed fails the requests for other keys that may have written files which are not replicated yet. The Keeper is locked.
func (k *key) loseClosed(problem *api.Problem) {
	k.keeper.crossWrites.Lose(k.running.closed.writes, problem)
	k.keeper.crossWrites.Lose(k.change.closed.writes, problem)
}

// hurryOthers has the files of other keys replicated that were closed since the last call. The result waits for their rounds. A safe request
// does not hurry stray removals. The Keeper is locked.
func (v *visit) hurryOthers() *sync.WaitGroup {
	rounds := new(sync.WaitGroup)
	for other := range v.keeper.withClosed {
		if other == v.key || other.hasStray && v.request.IsSafe() {
			continue
		}
		for _, closed := range []*closedFiles{&other.running.closed, &other.change.closed} {
			if closed.last > v.settled {
				rounds.Add(1)
				closed.waiters = append(closed.waiters, rounds)
				other.hurry()
			}
		}
	}
	v.settled = v.keeper.clock
	return rounds
}
