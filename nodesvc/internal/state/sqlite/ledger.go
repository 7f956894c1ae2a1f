package sqlite

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// versionUnknown is the version of a file whose content may not be one that the store has had.
const versionUnknown = ^uint64(0)

// entry says what a file in the service's directory had when the sidecar last read or wrote it.
type entry struct {
	file     string // what stands for the * in the pattern
	mark     dbfile.Mark
	version  uint64 // of that content in the store; 0: the store has no such database, and the file has no tables
	usedAt   int64  // when the entry was written while the file was in use, in nanoseconds since 1970; 0: the file was closed since
	standing audit.Standing

	// These are not saved.
	state     uint64 // see Visit.State
	notedAt   int64  // when the entry was last written, in nanoseconds since 1970: its file was born before
	createdAt int64  // when the service created the file without a request for its key, in nanoseconds since 1970
	isUnseen  bool   // the file may have changed before this process has started
	isOffered bool   // the service has created the file for a key of another node; mark.Sum is of what that node has taken, or 0
}

func (e entry) isSavedAs(other entry) bool {
	return e.mark == other.mark && e.version == other.version && e.usedAt == other.usedAt && e.standing == other.standing
}

// ledger has an entry for each database in the service's directory that is one of the cluster's. It is all that is in memory about a key
// that is not in use. It is saved, so that a restart need not read the databases. If entries are lost, their files are compared.
type ledger struct {
	mu    sync.Mutex
	slots map[api.Slot]map[string][]entry // by key
	count int
	saved ledgerFile
}

// get returns the entry of a database.
func (l *ledger) get(name keystate.Name) (e entry, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.slots[name.Slot][string(name.Key)] {
		if e.file == name.File {
			return e, true
		}
	}
	return entry{}, false
}

// ofKey returns the entries of a key.
func (l *ledger) ofKey(slot api.Slot, key []byte) []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.slots[slot][string(key)])
}

// keys returns the keys of a slot that have entries.
func (l *ledger) keys(slot api.Slot) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.slots[slot]))
}

// all yields a copy of every entry. The caller may change the ledger meanwhile.
func (l *ledger) all() iter.Seq2[keystate.Name, entry] {
	return func(yield func(keystate.Name, entry) bool) {
		l.mu.Lock()
		slots := slices.Collect(maps.Keys(l.slots))
		l.mu.Unlock()
		for _, slot := range slots {
			for _, key := range l.keys(slot) {
				for _, e := range l.ofKey(slot, []byte(key)) {
					if !yield(keystate.Name{Slot: slot, Key: []byte(key), File: e.file}, e) {
						return
					}
				}
			}
		}
	}
}

// put adds or replaces an entry.
func (l *ledger) put(name keystate.Name, e entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.file, e.notedAt = name.File, time.Now().UnixNano()
	if old, found := l.set(name, e); !found || !e.isSavedAs(old) {
		l.save(name, &e)
	}
}

func (l *ledger) set(name keystate.Name, e entry) (old entry, found bool) {
	keys := l.slots[name.Slot]
	if keys == nil {
		keys = make(map[string][]entry)
		l.slots[name.Slot] = keys
	}
	entries := keys[string(name.Key)]
	if i := slices.IndexFunc(entries, func(e entry) bool { return e.file == name.File }); i >= 0 {
		old, entries[i] = entries[i], e
		return old, true
	}
	keys[string(name.Key)] = append(entries, e)
	l.count++
	return entry{}, false
}

// update changes an entry, if there is one.
func (l *ledger) update(name keystate.Name, change func(*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.slots[name.Slot][string(name.Key)]
	if i := slices.IndexFunc(entries, func(e entry) bool { return e.file == name.File }); i >= 0 {
		old := entries[i]
		entries[i].notedAt = time.Now().UnixNano()
		if change(&entries[i]); !entries[i].isSavedAs(old) {
			l.save(name, &entries[i])
		}
	}
}

// remove removes an entry, if there is one.
func (l *ledger) remove(name keystate.Name) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unset(name) {
		l.save(name, nil)
	}
}

func (l *ledger) unset(name keystate.Name) (found bool) {
	keys := l.slots[name.Slot]
	entries := keys[string(name.Key)]
	i := slices.IndexFunc(entries, func(e entry) bool { return e.file == name.File })
	if i < 0 {
		return false
	}
	l.count--
	if keys[string(name.Key)] = slices.Delete(entries, i, i+1); len(entries) == 1 {
		delete(keys, string(name.Key))
	}
	if len(keys) == 0 {
		delete(l.slots, name.Slot) // a map keeps its memory when it is emptied
	}
	return true
}

// forgetVersions says that the versions of a slot's databases may stand for other content now.
func (l *ledger) forgetVersions(slot api.Slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, entries := range l.slots[slot] {
		for i := range entries {
			if e := &entries[i]; e.version != versionUnknown && e.version != versionLost {
				e.version = versionUnknown
				l.save(keystate.Name{Slot: slot, Key: []byte(key), File: e.file}, e)
			}
		}
	}
}
