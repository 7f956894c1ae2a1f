package keydir

import (
	"cmp"
	"hash/maphash"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

const (
	// watchPause is the time between two looks at the events while programs write. Responses do not wait for it. With the log of a large
	// database to follow it is followPause.
	watchPause  = 10 * time.Millisecond
	followPause = 200 * time.Microsecond
)

// Host has what the open directories of a node share.
type Host struct {
	Local  *localdirs.Set // where the directories are
	Placer *place.Placer  // changes those that are not open. Callers remove one with Host.Remove

	watches *dirwatch.Set
	running sync.WaitGroup
	opened  sync.Map // key → its *Directory
	marks   sync.Map // key → map[string]dbfile.Mark: where the logs were that a service has kept open while the key sleeps

	seed             maphash.Seed
	zerosHash        uint64      // of a page
	watchesMax       int         // of a key that has a program; 0: there is no limit
	stampsMappings   func() bool // whether files can rest, see writer.go
	hasOverlayEvents bool        // see filestat.HasOverlayEvents

	mu       sync.Mutex
	logged   map[*dbfile.File]bool // whose logs were written, and are not followed yet
	restores map[api.Slot]uint64   // how often the state of a slot was replaced
}

// Open returns a Host.
func Open(config localdirs.Config) (*Host, error) {
	opened, err := localdirs.Open(config)
	if err != nil {
		return nil, err
	}
	h := &Host{
		Local:    opened,
		Placer:   place.New(opened),
		seed:     maphash.MakeSeed(),
		logged:   make(map[*dbfile.File]bool),
		restores: make(map[api.Slot]uint64),
	}
	h.zerosHash = maphash.Bytes(h.seed, make([]byte, dirstore.PageSize))
	h.hasOverlayEvents = filestat.HasOverlayEvents()
	h.stampsMappings = sync.OnceValue(func() bool { return filestat.StampsMappings(cmp.Or(config.Scratch, config.Root)) })
	if h.watches, err = dirwatch.NewSet(); err != nil {
		return nil, err
	}
	if quota, err := os.ReadFile("/proc/sys/fs/inotify/max_user_watches"); err == nil && !h.Local.IsShared() {
		h.watchesMax, _ = strconv.Atoi(strings.TrimSpace(string(quota)))
		h.watchesMax /= 2
	}
	config.Store.OnApply(h.applied)
	h.running.Go(h.watch)
	return h, nil
}

// Remove removes a key's directory from this node. The store keeps what it has.
func (h *Host) Remove(slot api.Slot, key []byte, leftovers place.Leftovers) error {
	h.marks.Delete(string(key))
	return h.Placer.Remove(slot, key, leftovers)
}

// Erase is Remove that keeps nothing, and is durable.
func (h *Host) Erase(slot api.Slot, key []byte) error {
	data := h.Local.DataOf(slot, key)
	if _, err := safedir.Trusted.Lstat(data); err != nil && h.Local.IsShared() {
		return filestat.IgnoreMissing(err)
	}
	if err := h.Remove(slot, key, place.Leftovers{Discard: true}); err != nil {
		return err
	}
	if !h.Local.IsShared() {
		data = filepath.Dir(data)
	}
	return filestat.IgnoreMissing(dbfile.Sync(filepath.Dir(data)))
}

func (h *Host) applied(name keystate.Name, _ []uint32) {
	if name.Key == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.restores[name.Slot]++
	}
}

func (h *Host) restoresOf(slot api.Slot) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.restores[slot]
}

// watch handles the events that no cut has asked for, and follows logs before they are overwritten.
func (h *Host) watch() {
	await := h.watches.Wait
	if h.Local.Config.AwaitEvents != nil {
		await = h.Local.Config.AwaitEvents
	}
	for await() {
		h.watches.Drain()
		h.mu.Lock()
		logged := h.logged
		h.logged = make(map[*dbfile.File]bool)
		h.mu.Unlock()
		pause := watchPause
		for file := range logged {
			if file.Follow() {
				pause = followPause
			}
		}
		time.Sleep(pause)
	}
}

// Close ends the watch. All directories are closed by then.
func (h *Host) Close() {
	h.watches.Stop()
	h.running.Wait()
	_ = h.watches.Close() // nothing is lost by an error
}
