package keyfiles

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

const (
	// watchPause is the time between two looks at the events while the service writes. Responses do not wait for it.
	watchPause = 10 * time.Millisecond
	// pathsMax is how many written paths of a sleeping key are remembered. The others are found by their sizes and times.
	pathsMax = 1000
)

// change is what the service has done to a key's directory since its last round began.
type change struct {
	since     time.Time       // zero: nothing
	isService bool            // not only the sidecar has caused events
	hasWrites bool            // the service has not only removed files
	paths     map[string]bool // that were written while the key was asleep
	closed    closedFiles
}

func (c change) exists() bool { return !c.since.IsZero() }

// add adds another change, without its paths.
func (c *change) add(other change) {
	if !c.exists() || other.since.Before(c.since) {
		c.since = other.since
	}
	c.isService, c.hasWrites = c.isService || other.isService, c.hasWrites || other.hasWrites
	c.closed.add(other.closed)
}

func (k *Keeper) watch() {
	for k.tree.Wait() {
		k.tree.Drain()
		time.Sleep(watchPause)
	}
}

func (k *Keeper) skips(dir string) bool {
	_, _, isMatch := k.config.Pattern.match(dir)
	return !isMatch || dir == k.config.DataDir
}

// handleEvent handles an event below the root.
func (k *Keeper) handleEvent(e dirwatch.Event) {
	name, path, isMatch := k.config.Pattern.match(e.Path)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case e.Op == dirwatch.RootLost:
		k.config.Logger.Error("the directory of the keys' files was removed or replaced; they are put back", "path", e.Path)
		clear(k.placed)
		k.rootsLost++
		for _, key := range k.keys {
			key.failVisits(api.NewProblem(api.CodeOutcomeUnknown, "%s was removed or replaced while the request was in the service", e.Path))
		}
	case e.Op == dirwatch.Overflow:
		for name := range k.placed {
			k.addKey(name).change.add(change{since: time.Now(), hasWrites: true})
			k.keys[name].witness.Note(".", e.Op)
		}
	case e.Op == dirwatch.Unwatched:
		k.config.Warn(api.FileWarning{
			Kind: api.FileUnwatched, Path: e.Path, Reason: "writes to it cannot be seen: " + e.Err.Error(),
			Remedy: "remove that cause; until then, requests for its key fail",
		})
	case !isMatch || path == "" && e.Op != dirwatch.DirectoryMoved: // a file cannot lead to a key's directory
	case e.Op == dirwatch.Found:
		k.found[name] = true
	default:
		k.addKey(name).noteEvent(path, e.Op)
	}
}
