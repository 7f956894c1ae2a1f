package keystate

import (
	"bytes"
	"math"

	"github.com/stead-io/stead/api"
)

// DeletedList is the file that lists the deleted files of a directory whose pages the store still has. It exists only while there are
// some. Its first 8 bytes are the sum of their Directory.Bytes, which count as free.
const DeletedList FileID = math.MaxUint64

var deletedListName = fileName(0, nil, DeletedList).File

// usageOfFile is usageOf for a file that may be the DeletedList.
func (k *keyScan) usageOfFile(name string, d database) (usage, error) {
	if name != deletedListName || d.version == 0 {
		return k.usageOf(d)
	}
	list := newDatabase(k.view, d)
	defer list.Close() // each read returns its error
	page := make([]byte, list.PageSize())
	if err := list.ReadPage(1, page); err != nil {
		return usage{}, err
	}
	deleted := int64(readNumber(page))
	return usage{used: -deleted, free: deleted + list.now().size()}, nil
}

// Bytes returns what a file adds to the bytes of its key.
func (d *Directory) Bytes(id FileID) (int64, error) {
	file, err := readDescription(d.view, fileName(d.slot, d.key, id))
	if err != nil {
		return 0, err
	}
	scan := keyScan{view: d.view, free: new(freeCounts), counts: make(slotCounts)}
	u, err := scan.usageOf(file)
	return u.used, err
}

// KeysWithDeletedFiles returns the keys of a slot that have a DeletedList. Its work does not grow with the number of their files.
func (s *Store) KeysWithDeletedFiles(slot api.Slot) (keys [][]byte, err error) {
	cursor, err := s.Slot(slot).Cursor([]byte{partDatabases}, []byte{partDatabases + 1})
	if err != nil {
		return nil, err
	}
	defer cursor.Close() // each move returns its error
	for next := []byte{partDatabases}; ; {
		if err := cursor.Seek(next); err != nil {
			return nil, err
		}
		entry, exists, err := cursor.Entry()
		if err != nil || !exists {
			return keys, err
		}
		name, _ := readDatabaseKey(entry.Key)
		if name.File < deletedListName {
			next = databaseKey(fileName(slot, name.Key, DeletedList))
			continue
		}
		if name.File == deletedListName && readNumber(entry.Value) > 0 {
			keys = append(keys, bytes.Clone(name.Key))
		}
		next = after(keyPrefix(name.Key))
	}
}
