package keystate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The files of a key's directory are stored as databases are, under names that no database has: a zero byte, and a FileID.

// FileID identifies the pages of a file among those of its key.
type FileID uint64

// Index is the file that says what the others are. A key has a directory if it has an index.
const Index FileID = 0

const fileMark = "\x00"

func fileName(slot api.Slot, key []byte, id FileID) Name {
	return Name{Slot: slot, Key: key, File: string(binary.BigEndian.AppendUint64([]byte(fileMark), uint64(id)))}
}

// IsInDirectory reports whether the name is that of a file in a key's directory, and not of a database.
func (n Name) IsInDirectory() bool { return isFileName(n.File) }

// ID returns the id of a file that IsInDirectory.
func (n Name) ID() FileID { return FileID(readNumber([]byte(n.File[len(fileMark):]))) }

func isFileName(file string) bool {
	return len(file) == len(fileMark)+8 && strings.HasPrefix(file, fileMark)
}

// DirectoryVersion returns the version of a key's index, see Info. It is 0 if the key has no directory.
func (s *Store) DirectoryVersion(slot api.Slot, key []byte) (uint64, error) {
	info, err := s.Info(fileName(slot, key, Index))
	return info.Version, err
}

// DirectoryKeys returns the keys of a slot that have directories.
func (s *Store) DirectoryKeys(slot api.Slot) (keys [][]byte, err error) {
	for entry, err := range s.Slot(slot).Range([]byte{partDatabases}, []byte{partDatabases + 1}) {
		if err != nil {
			return nil, err
		}
		if name, _ := readDatabaseKey(entry.Key); name.File == fileName(slot, nil, Index).File && readNumber(entry.Value) > 0 {
			keys = append(keys, bytes.Clone(name.Key))
		}
	}
	return keys, nil
}

// Directory is the files of a key at one moment. Later records do not change it.
type Directory struct {
	slot api.Slot
	key  []byte
	view slotstore.View
}

// Directory returns the files of a key as they are now. The caller closes it.
func (s *Store) Directory(slot api.Slot, key []byte) (*Directory, error) {
	defer s.commits.lockSlot(slot)()
	view, err := s.OpenView(slot)
	if err != nil {
		return nil, err
	}
	return &Directory{slot: slot, key: key, view: view}, nil
}

// File returns the pages of a file, or fs.ErrNotExist. The caller closes them before the Directory.
func (d *Directory) File(id FileID) (*Database, error) {
	return databaseIn(d.view, fileName(d.slot, d.key, id))
}

// IDs returns all files that have pages, also those of commits that were not completed.
func (d *Directory) IDs() (ids []FileID, err error) {
	prefix := append(keyPrefix(d.key), fileMark...)
	for entry, err := range d.view.Range(prefix, after(prefix)) {
		if err != nil {
			return nil, err
		}
		if len(entry.Key) != len(prefix)+8 {
			return nil, errors.New("malformed name of a file")
		}
		ids = append(ids, FileID(readNumber(entry.Key[len(prefix):])))
	}
	return ids, nil
}

// Close releases the Directory.
func (d *Directory) Close() error { return d.view.Close() }
