package keystate

import (
	"bytes"
	"errors"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

var _ nodesvc.Keyed = (*Store)(nil)

// reservedPrefixes begin the keys of the values that describe other keys, and are not the state of a key themselves. The
// usage of a key is not among them: the archive needs its images.
var reservedPrefixes = []string{modePrefix, string(annexkey.Log)}

// reservedPrefix returns the one of reservedPrefixes with which a key begins, or "".
func reservedPrefix(key []byte) string {
	for _, prefix := range reservedPrefixes {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return prefix
		}
	}
	return ""
}

// Keys implements nodesvc.Keyed. A key's bytes are those of its databases, files and value, without compression. The free
// pages of SQLite and the deleted files that the store still has are its free bytes.
func (s *Store) Keys(slot api.Slot) iter.Seq2[nodesvc.KeyState, error] {
	return func(yield func(nodesvc.KeyState, error) bool) {
		err := s.withKeyScan(slot, s.commits.lockSlot(slot), func(scan *keyScan) error {
			stamps, err := newStampScan(scan.view)
			if err != nil {
				return err
			}
			defer stamps.cursor.Close() // each move returns its error
			return scan.all(func(state nodesvc.KeyState) bool {
				stamp, err := stamps.of(state.Key)
				state.Written = s.stamps.written(state.Key, stamp)
				return yield(state, err) && err == nil
			})
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(nodesvc.KeyState{}, err)
		}
	}
}

// Key implements nodesvc.Keyed. Of a key with many files, it reads those that have changed since its last call.
func (s *Store) Key(slot api.Slot, key []byte) (state nodesvc.KeyState, err error) {
	kept := s.totals.lock(slot, key)
	if kept != nil {
		defer func() { s.totals.unlock(slot, key, kept, err != nil) }()
	}
	unlock := s.commits.lockKey(key)
	changed := s.totals.takeNotes(kept)
	err = s.withKeyScan(slot, unlock, func(scan *keyScan) (err error) {
		pages, files := usage{}, 0
		if kept != nil && s.totals.has(slot, key, kept) {
			err = kept.update(scan, key, changed)
			pages = kept.sum
		} else if pages, err = scan.pageBytes(key, func([]byte, usage) { files++ }); files >= totalFilesMin {
			s.totals.begin(slot, key)
		}
		if err != nil {
			return err
		}
		value, hasValue, err := scan.valueBytes(key)
		if err == nil && pages.used == 0 && !hasValue {
			return fs.ErrNotExist
		}
		stamp, stampErr := stampIn(scan.view, key)
		state = nodesvc.KeyState{Key: key, Bytes: pages.used + value, FreeBytes: pages.free, Written: s.stamps.written(key, stamp)}
		return errors.Join(err, stampErr)
	})
	return state, err
}

// keyScan reads which keys a slot has. It needs two cursors, since databases are ordered by the length of their key first, and values are not.
type keyScan struct {
	view              slotstore.View
	databases, values slotstore.Cursor
	prefix            []byte // of the key whose databases were read last
	free              *freeCounts
	counts            slotCounts
}

// withKeyScan scans a slot as it is between two commits: in the middle of one, the DeletedList does not fit its files. The caller has
// locked the commits, and unlock is called once the view is open.
func (s *Store) withKeyScan(slot api.Slot, unlock func(), use func(*keyScan) error) error {
	counts := s.free.of(slot)
	view, err := s.OpenView(slot)
	unlock()
	if err != nil {
		return err
	}
	defer view.Close()
	scan := keyScan{view: view, free: &s.free, counts: counts}
	if scan.databases, err = view.Cursor([]byte{partDatabases}, []byte{partDatabases + 1}); err != nil {
		return err
	}
	defer scan.databases.Close() // each move returns its error
	if scan.values, err = view.Cursor([]byte{partValues}, []byte{partValues + 1}); err != nil {
		return err
	}
	defer scan.values.Close()
	return use(&scan)
}

// all yields the keys that have pages, and then those that have only a value.
func (k *keyScan) all(yield func(nodesvc.KeyState) bool) error {
	if err := k.values.Seek([]byte{partValues}); err != nil {
		return err
	}
	_, hasValues, err := k.unreservedValue()
	if err != nil {
		return err
	}
	hasPages, err := k.withPages(hasValues, yield)
	if err != nil || !hasValues {
		return err
	}
	return k.withoutPages(hasPages, yield)
}

func (k *keyScan) withPages(hasValues bool, yield func(nodesvc.KeyState) bool) (hasPages bool, err error) {
	if err := k.databases.Seek([]byte{partDatabases}); err != nil {
		return false, err
	}
	for {
		entry, ok, err := k.databases.Entry()
		if err != nil || !ok {
			return hasPages, err
		}
		k.prefix = append(k.prefix[:0], entry.Key[:3+(int(entry.Key[1])<<8|int(entry.Key[2]))]...)
		pages, err := k.sumPages(nil)
		if err != nil {
			return false, err
		}
		state := nodesvc.KeyState{Key: k.prefix[3:], Bytes: pages.used, FreeBytes: pages.free}
		if state.Bytes == 0 {
			continue // its pages are only staged
		}
		if hasPages = true; hasValues {
			value, _, err := k.valueBytes(state.Key)
			if err != nil {
				return false, err
			}
			state.Bytes += value
		}
		if !yield(state) {
			return false, errStopped
		}
	}
}

func (k *keyScan) withoutPages(hasPages bool, yield func(nodesvc.KeyState) bool) (err error) {
	for err = k.values.Seek([]byte{partValues}); err == nil; err = k.values.Next() {
		entry, ok, err := k.unreservedValue()
		if err != nil || !ok {
			return err
		}
		key, pages := entry.Key[1:], usage{}
		if hasPages {
			if pages, err = k.pageBytes(key, nil); err != nil {
				return err
			}
		}
		size, err := storedSize(entry.Value)
		if err != nil {
			return err
		}
		if pages.used == 0 && !yield(nodesvc.KeyState{Key: key, Bytes: int64(size)}) {
			return errStopped
		}
	}
	return err
}

// unreservedValue moves the cursor of values past the reserved ones, if it stands at one, and returns the value at which it stands then.
func (k *keyScan) unreservedValue() (slotstore.Entry, bool, error) {
	for {
		entry, ok, err := k.values.Entry()
		if err != nil || !ok {
			return entry, false, err
		}
		prefix := reservedPrefix(entry.Key[1:])
		if prefix == "" {
			return entry, true, nil
		}
		if err := k.values.Seek(after(valueKey([]byte(prefix)))); err != nil {
			return entry, false, err
		}
	}
}

// pageBytes returns the bytes of a key's databases and files. Unless each is nil, it gets those of each that has some.
func (k *keyScan) pageBytes(key []byte, each func(file []byte, u usage)) (usage, error) {
	k.prefix = append(append(k.prefix[:0], partDatabases, byte(len(key)>>8), byte(len(key))), key...)
	if err := k.databases.Seek(k.prefix); err != nil {
		return usage{}, err
	}
	return k.sumPages(each)
}

// sumPages moves the cursor of databases past those that begin with k.prefix, and returns their bytes.
func (k *keyScan) sumPages(each func(file []byte, u usage)) (sum usage, err error) {
	for ; err == nil; err = k.databases.Next() {
		entry, ok, err := k.databases.Entry()
		if err != nil || !ok || !bytes.HasPrefix(entry.Key, k.prefix) {
			return sum, err
		}
		d, err := readDatabase(entry.Value)
		if err != nil {
			return usage{}, err
		}
		u, err := k.usageOfFile(string(entry.Key[len(k.prefix):]), d)
		if err != nil {
			return usage{}, err
		}
		if sum = sum.plus(u); each != nil && u != (usage{}) {
			each(entry.Key[len(k.prefix):], u)
		}
	}
	return usage{}, err
}

// valueBytes returns the size of a key's value.
func (k *keyScan) valueBytes(key []byte) (size int64, exists bool, err error) {
	if reservedPrefix(key) != "" {
		return 0, false, nil
	}
	if err := k.values.Seek(valueKey(key)); err != nil {
		return 0, false, err
	}
	entry, ok, err := k.values.Entry()
	if err != nil || !ok || !bytes.Equal(entry.Key[1:], key) {
		return 0, false, err
	}
	unpacked, err := storedSize(entry.Value)
	return int64(unpacked), true, err
}
