package keystate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
)

// The mode of a database's file is a value:
//
//	modePrefix | key | 0x00 | file → permission bits u16
//
// No key that has databases contains a zero byte.
const modePrefix = "\x00mode\x00"

func modeKey(name Name) []byte {
	return append(append(append([]byte(modePrefix), name.Key...), 0), name.File...)
}

// IsModeKey reports whether the value of a key is the mode of a database's file.
func IsModeKey(key []byte) bool { return bytes.HasPrefix(key, []byte(modePrefix)) }

// OnMode adds a function that is called after a record has changed the mode of a database's file, like those of OnValue.
func (s *Store) OnMode(changed func(Name)) {
	s.OnValue(func(c ValueChange) {
		if name, isMode := bytes.CutPrefix(c.Key, []byte(modePrefix)); isMode {
			if end := bytes.LastIndexByte(name, 0); end > 0 {
				changed(Name{Slot: c.Slot, Key: name[:end], File: string(name[end+1:])})
			}
		}
	})
}

// ModeRecord returns the record that sets the permission bits of a database's file. With 0 it deletes them.
func ModeRecord(name Name, mode fs.FileMode) []byte {
	if mode == 0 {
		return ValueRecord(modeKey(name), nil)
	}
	return ValueRecord(modeKey(name), appendMode(nil, mode))
}

func appendMode(dst []byte, mode fs.FileMode) []byte {
	return binary.BigEndian.AppendUint16(dst, uint16(mode.Perm()))
}

// readMode returns 0 if the value is no mode.
func readMode(value []byte) fs.FileMode {
	if len(value) != 2 {
		return 0
	}
	return fs.FileMode(binary.BigEndian.Uint16(value)).Perm()
}

// Mode returns the permission bits of a database's file, or 0 if they are not known.
func (s *Store) Mode(name Name) (fs.FileMode, error) {
	value, err := s.Value(name.Slot, modeKey(name))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return readMode(value), err
}
