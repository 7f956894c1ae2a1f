// Package ledger remembers which version of the store each database in the service's directory has, and keeps that in a file (file.go).
// It opens no database.
package ledger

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

// VersionUnknown is the version of a file whose content may not be one that the store has had.
const VersionUnknown = ^uint64(0)

// VersionLost is the version of a file that may be the last copy of a database, after damage to the store. If the file differs from the
// store, it is set aside before it is overwritten or removed.
const VersionLost = VersionUnknown - 1

// Entry says what a file in the service's directory had when the sidecar last read or wrote it.
type Entry struct {
	File     string // what stands for the * in the pattern
	Mark     dbfile.Mark
	Version  uint64 // of that content in the store; 0: the store has no such database, and the file has no tables
	UsedAt   int64  // when the entry was written while the file was in use, in nanoseconds since 1970; 0: the file was closed since
	Standing audit.Standing

	// These are not saved.
	State     uint64 // see sqlite.Visit.State
	NotedAt   int64  // when the entry was last written, in nanoseconds since 1970: its file was born before
	CreatedAt int64  // when the service created the file without a request for its key, in nanoseconds since 1970
	IsStray   bool   // the service has made the file while another node served its key, and that node has refused it
	IsUnseen  bool   // the file may have changed before this process has started
	IsOffered bool   // the service has created the file for a key of another node; mark.Sum is of what that node has taken, or 0
}

func (e Entry) isSavedAs(other Entry) bool {
	return e.Mark == other.Mark && e.Version == other.Version && e.UsedAt == other.UsedAt && e.Standing == other.Standing
}

// HasStored reports whether one of a key's files has a database of the store.
func HasStored(entries []Entry) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.Version != 0 })
}

// Ledger has an entry for each database in the service's directory that is one of the cluster's. It is all that is in memory about a key
// that is not in use. It is saved, so that a restart need not read the databases. If entries are lost, their files are compared.
type Ledger struct {
	mu    sync.Mutex
	slots map[api.Slot]map[string][]Entry // by key
	count int
	saved savedFile
}

// Get returns the entry of a database.
func (l *Ledger) Get(name keystate.Name) (e Entry, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.slots[name.Slot][string(name.Key)] {
		if e.File == name.File {
			return e, true
		}
	}
	return Entry{}, false
}

// OfKey returns the entries of a key.
func (l *Ledger) OfKey(slot api.Slot, key []byte) []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.slots[slot][string(key)])
}

// Keys returns the keys of a slot that have entries.
func (l *Ledger) Keys(slot api.Slot) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.slots[slot]))
}

// All yields a copy of every entry. The caller may change the ledger meanwhile.
func (l *Ledger) All() iter.Seq2[keystate.Name, Entry] {
	return func(yield func(keystate.Name, Entry) bool) {
		l.mu.Lock()
		slots := slices.Collect(maps.Keys(l.slots))
		l.mu.Unlock()
		for _, slot := range slots {
			for _, key := range l.Keys(slot) {
				for _, e := range l.OfKey(slot, []byte(key)) {
					if !yield(keystate.Name{Slot: slot, Key: []byte(key), File: e.File}, e) {
						return
					}
				}
			}
		}
	}
}

// Put adds or replaces an entry.
func (l *Ledger) Put(name keystate.Name, e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.File, e.NotedAt = name.File, time.Now().UnixNano()
	if old, found := l.set(name, e); !found || !e.isSavedAs(old) {
		l.save(name, &e)
	}
}

func (l *Ledger) set(name keystate.Name, e Entry) (old Entry, found bool) {
	keys := l.slots[name.Slot]
	if keys == nil {
		keys = make(map[string][]Entry)
		l.slots[name.Slot] = keys
	}
	entries := keys[string(name.Key)]
	if i := slices.IndexFunc(entries, func(e Entry) bool { return e.File == name.File }); i >= 0 {
		old, entries[i] = entries[i], e
		return old, true
	}
	keys[string(name.Key)] = append(entries, e)
	l.count++
	return Entry{}, false
}

// Update changes an entry, if there is one.
func (l *Ledger) Update(name keystate.Name, change func(*Entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.slots[name.Slot][string(name.Key)]
	if i := slices.IndexFunc(entries, func(e Entry) bool { return e.File == name.File }); i >= 0 {
		old := entries[i]
		entries[i].NotedAt = time.Now().UnixNano()
		if change(&entries[i]); !entries[i].isSavedAs(old) {
			l.save(name, &entries[i])
		}
	}
}

// Remove removes an entry, if there is one.
func (l *Ledger) Remove(name keystate.Name) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unset(name) {
		l.save(name, nil)
	}
}

func (l *Ledger) unset(name keystate.Name) (found bool) {
	keys := l.slots[name.Slot]
	entries := keys[string(name.Key)]
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.File == name.File })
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

// ForgetVersions says that the versions of a slot's databases may stand for other content now.
func (l *Ledger) ForgetVersions(slot api.Slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, entries := range l.slots[slot] {
		for i := range entries {
			if e := &entries[i]; e.Version != VersionUnknown && e.Version != VersionLost {
				e.Version = VersionUnknown
				l.save(keystate.Name{Slot: slot, Key: []byte(key), File: e.File}, e)
			}
		}
	}
}

// MarkLost durably marks the files of a damaged slot. Versions cannot tell which are outdated: the slot may continue with an older state.
func (l *Ledger) MarkLost(slot api.Slot) error {
	keys := l.Keys(slot)
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		for _, e := range l.OfKey(slot, []byte(key)) {
			if e.Version != 0 {
				l.Update(keystate.Name{Slot: slot, Key: []byte(key), File: e.File}, func(e *Entry) { e.Version = VersionLost })
			}
		}
	}
	return l.sync()
}
