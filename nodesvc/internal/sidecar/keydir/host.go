package keydir

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/dirwatch"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const (
	// watchPause is the time between two looks at the events while programs write. Responses do not wait for it. With the log of a large
	// database to follow it is followPause.
	watchPause  = 10 * time.Millisecond
	followPause = 200 * time.Microsecond
	// nameMax is how many bytes of a key are in the name of its directory.
	nameMax = 100
)

// RootName is the last name in Config.Root, if each key has a program.
const RootName = "keys"

// Config configures a Host.
type Config struct {
	Root  string // has the directories of all keys, as SLOT/KEY/data; absolute
	Aside string // directory for files whose bytes the replicas do not have
	// Alias is the path at which each program finds its directory, if it runs in a sandbox.
	Alias string
	// Locate returns the path of a key's directory if one service has all of them, see shared.go. Root then has only their stamps.
	Locate func(key []byte) string
	// Scratch is a directory on the mount of these paths, for files that are not whole yet.
	Scratch    string
	Store      *keystate.Store
	Audits     *audit.Queue   // its keeper calls Directory.Audit and Host.Files
	Exclude    Patterns       // of files that are not replicated
	AppendOnly Patterns       // of files of which only the end is read
	Trash      *safedir.Trash // for what a program has left. It may be nil
	// IsUnwanted reports whether an operator waits for the end of a key's long cut or wake. It may be nil.
	IsUnwanted func(key []byte) bool
	// MayPlace returns an error unless a wake may write so many bytes. It may be nil.
	MayPlace func(bytes uint64) error
	// Warn tells the operator of a file whose bytes are not replicated. It must not wait.
	Warn   func(api.FileWarning)
	Logger *slog.Logger // nil: the default one
}

// Host has what the directories of a node share.
type Host struct {
	config    Config
	watches   *dirwatch.Set
	seed      maphash.Seed
	zerosHash uint64 // of a page
	boot      string
	running   sync.WaitGroup
	gone      map[api.Slot]bool // at the last Sweep
	opened    sync.Map          // key → its *Directory
	marks     sync.Map          // key → map[string]dbfile.Mark: where the logs were that a service has kept open while the key sleeps
	copies    sync.Map          // key → *copies
	compared  sync.Map          // key → time.Time, see rewake.go

	guardNumber    atomic.Uint64 // of the last guard that was listed first
	watchesMax     int           // of a key that has a program; 0: there is no limit
	stampsMappings func() bool   // whether files can rest, see writer.go

	mu       sync.Mutex
	logged   map[*dbfile.File]bool // whose logs were written, and are not followed yet
	restores map[api.Slot]uint64   // how often the state of a slot was replaced
}

// Open returns a Host.
func Open(config Config) (*Host, error) {
	config.Logger = cmp.Or(config.Logger, slog.Default())
	if err := os.MkdirAll(config.Root, 0o700); err != nil {
		return nil, err
	}
	checked := cmp.Or(config.Scratch, config.Root)
	root, err := os.Open(checked)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(dbfile.CheckFileSystem(root), root.Close()); err != nil {
		return nil, fmt.Errorf("cannot keep directories in %s: %w", checked, err)
	}
	h := &Host{config: config, seed: maphash.MakeSeed(), logged: make(map[*dbfile.File]bool), restores: make(map[api.Slot]uint64)}
	h.zerosHash = maphash.Bytes(h.seed, make([]byte, pageSize))
	h.stampsMappings = sync.OnceValue(func() bool { return stampsMappings(checked) })
	if h.watches, err = dirwatch.NewSet(); err != nil {
		return nil, err
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // if there is none, no stamp is trusted
	h.boot = string(boot)
	if quota, err := os.ReadFile("/proc/sys/fs/inotify/max_user_watches"); err == nil && !h.isShared() {
		h.watchesMax, _ = strconv.Atoi(strings.TrimSpace(string(quota)))
		h.watchesMax /= 2
	}
	config.Store.OnApply(h.applied)
	h.running.Go(h.watch)
	return h, nil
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
	for h.watches.Wait() {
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

// baseOf returns the directory that has a key's directory and its stamps.
func (h *Host) baseOf(slot api.Slot, key []byte) string {
	return filepath.Join(h.config.Root, strconv.Itoa(int(slot)), directoryName(key))
}

// directoryName returns a name with only letters, digits and "-._%~", which need no quotes anywhere.
func directoryName(key []byte) string {
	name := strings.NewReplacer("+", "%20", "~", "%7E").Replace(url.QueryEscape(string(key)))
	if rest, isHidden := strings.CutPrefix(name, "."); isHidden {
		name = "%2E" + rest
	}
	if len(name) > nameMax {
		sum := sha256.Sum256(key)
		name = name[:nameMax] + "~" + hex.EncodeToString(sum[:16])
	}
	return name
}

// Slots returns the slots of which the node has directories.
func (h *Host) Slots() (slots []api.Slot, err error) {
	entries, err := os.ReadDir(h.config.Root)
	for _, entry := range entries {
		if slot, err := strconv.ParseUint(entry.Name(), 10, 32); err == nil {
			slots = append(slots, api.Slot(slot))
		}
	}
	return slots, err
}

// Keys returns the keys of a slot of which the node has directories. If there are none, the slot leaves Slots.
func (h *Host) Keys(slot api.Slot) (keys [][]byte, err error) {
	dir := filepath.Join(h.config.Root, strconv.Itoa(int(slot)))
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		key, _ := url.QueryUnescape(entry.Name())
		if strings.Contains(entry.Name(), "~") {
			key = keyIn(filepath.Join(dir, entry.Name(), stampsName))
		}
		if key != "" && h.baseOf(slot, []byte(key)) == filepath.Join(dir, entry.Name()) {
			keys = append(keys, []byte(key))
		}
	}
	if len(entries) == 0 {
		_ = os.Remove(dir) // fails if a key has just come
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return keys, err
}

// makeOwn makes a directory of the sidecar, with those above it.
func makeOwn(path string) error { return os.MkdirAll(path, 0o700) }
