package keyfiles

import (
	"sync"
	"syscall"
	"time"
)

// roster has the keys that are in memory and the requests that wait for responses, and tells them of events.
type roster struct {
	shared   *shared
	awakeMax int

	// mu also guards the activity of each key, and the fields of visits that say so. Events are handled with the tree's lock, so no
	// method of the tree is called with this one.
	mu   sync.Mutex
	keys map[string]*key // that are in use, changed or awake
	// placed has the keys whose directories differ from a version in the store only by what the service has done under the watch.
	placed    map[string]uint64
	found     map[string]bool // keys that had files when the watch began, and were not looked at yet
	answering map[*visit]bool // whose responses have not begun
	awake     int             // keys whose directories are open
	rootsLost uint64
	jobs      map[string]time.Time // when a job has last written to a key of another node
	// The times of the present series of stray removals, see removals.go.
	firstRemoved, lastRemoved time.Time
}

func newRoster(shared *shared) *roster {
	r := &roster{
		shared: shared, awakeMax: awakeMax,
		keys: make(map[string]*key), placed: make(map[string]uint64), found: make(map[string]bool), answering: make(map[*visit]bool),
		jobs: make(map[string]time.Time),
	}
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		r.awakeMax = int(min(awakeMax, limit.Cur/descriptorShare))
	}
	return r
}

// use returns a key, which stays in memory until its method release is called.
func (r *roster) use(name string) *key {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := r.add(name)
	key.activity.users++
	return key
}

// add returns a key, which it adds if need be. The roster is locked.
func (r *roster) add(name string) *key {
	if r.keys[name] == nil {
		r.keys[name] = newKey(name, r.shared, r)
	}
	return r.keys[name]
}

// useAll is use for the keys in memory of which is returns true. It calls is with the roster locked.
func (r *roster) useAll(is func(*key) bool) (keys []*key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range r.keys {
		if is(key) {
			key.activity.users++
			keys = append(keys, key)
		}
	}
	return keys
}
