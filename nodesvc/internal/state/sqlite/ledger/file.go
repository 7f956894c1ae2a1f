package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// The file of a ledger is Magic, the kernel's boot id, and then records; a later one replaces an earlier one. Numbers are big-endian.
//
//	length u16 | slot u32 | length u16 | key | length u16 | file | unless the entry was removed: savedNumbers, savedAudit | CRC-32
//
// Versions without audits write no savedAudit, and skip it.
//
// It is synced only after damage, and the databases never. So after a boot, which may follow a loss of power, it vouches for no content.
const (
	Magic = "stead-databases\x01"
	// outdatedMax is how many more records than entries the file may have besides as many again, before it is written afresh.
	outdatedMax = 10000
)

// savedFile is where a ledger is saved.
type savedFile struct {
	path    string
	boot    []byte
	file    *os.File // nil: a write has failed, and the file is written afresh later
	records int
	buffer  []byte
}

// Open reads a ledger, up to the first record that is incomplete.
func Open(path string) (*Ledger, error) {
	l := &Ledger{slots: make(map[api.Slot]map[string][]Entry), saved: savedFile{path: path}}
	l.saved.boot, _ = os.ReadFile("/proc/sys/kernel/random/boot_id") // if there is none, no boot is noticed
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !dbdisk.IsUnreadable(err, path) { // without entries, the files are compared
		return nil, err
	}
	raw, isLedger := bytes.CutPrefix(raw, []byte(Magic))
	boot, raw, _ := cutField(raw)
	for isLedger {
		name, e, rest, ok := readRecord(raw)
		if !ok {
			break
		}
		if raw = rest; e == nil {
			l.unset(name)
			continue
		}
		if !bytes.Equal(boot, l.saved.boot) && e.Mark.Size > dbfile.SmallMax { // smaller ones are compared whenever they are opened
			e.Mark.Sum = 0
			if e.Version != VersionLost {
				e.Version = VersionUnknown
			}
		}
		l.set(name, *e)
	}
	l.rewrite()
	return l, nil
}

// save appends a record; e is nil if the entry was removed. The ledger is locked.
func (l *Ledger) save(name keystate.Name, e *Entry) {
	s := &l.saved
	if s.records++; s.records > 2*l.count+outdatedMax {
		l.rewrite()
	} else if s.file != nil {
		s.buffer = appendRecord(s.buffer[:0], name, e)
		if _, err := s.file.Write(s.buffer); err != nil {
			s.close()
		}
	}
}

// rewrite replaces the file by one with only the present entries. If the disk is full, the outdated file stays.
func (l *Ledger) rewrite() {
	s := &l.saved
	s.close()
	raw := append(binary.BigEndian.AppendUint16([]byte(Magic), uint16(len(s.boot))), s.boot...)
	for slot, keys := range l.slots {
		for key, entries := range keys {
			for i := range entries {
				raw = appendRecord(raw, keystate.Name{Slot: slot, Key: []byte(key), File: entries[i].File}, &entries[i])
			}
		}
	}
	s.records = l.count
	if err := os.WriteFile(s.path+".new", raw, 0o600); err != nil || os.Rename(s.path+".new", s.path) != nil {
		_ = os.Remove(s.path + ".new")
		return
	}
	s.file, _ = os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND, 0)
}

// sync makes the entries durable. If they could not be written, it empties the outdated file, so that the next start compares the databases.
func (l *Ledger) sync() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	path := l.saved.path
	if l.saved.file == nil {
		err = os.Truncate(path, 0)
	}
	return errors.Join(err, dbfile.Sync(path), dbfile.Sync(filepath.Dir(path)))
}

func (s *savedFile) close() {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
}

// Close saves what is not saved yet.
func (l *Ledger) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.saved.file == nil {
		l.rewrite()
	}
	l.saved.close()
}

// savedNumbers are the saved numbers of an entry.
type savedNumbers struct {
	Inode, Sum, Version                        uint64
	Size, Written, LogSize, LogWritten, UsedAt int64
}

// savedAudit follows them.
type savedAudit struct {
	Position wal.Position
	Standing audit.Standing
}

func appendRecord(dst []byte, name keystate.Name, e *Entry) []byte {
	order, start := binary.BigEndian, len(dst)
	dst = order.AppendUint32(append(dst, 0, 0), uint32(name.Slot))
	dst = append(order.AppendUint16(dst, uint16(len(name.Key))), name.Key...)
	dst = append(order.AppendUint16(dst, uint16(len(name.File))), name.File...)
	if e != nil {
		m := e.Mark
		dst, _ = binary.Append(dst, order, savedNumbers{m.Inode, m.Sum, e.Version, m.Size, m.Written, m.LogSize, m.LogWritten, e.UsedAt})
		dst, _ = binary.Append(dst, order, savedAudit{m.Position, e.Standing})
	}
	order.PutUint16(dst[start:], uint16(len(dst)-start-2))
	return order.AppendUint32(dst, crc32.ChecksumIEEE(dst[start:]))
}

func readRecord(raw []byte) (name keystate.Name, e *Entry, rest []byte, ok bool) {
	record, rest, ok := cutField(raw)
	if !ok || len(record) < 4 || len(rest) < 4 || binary.BigEndian.Uint32(rest) != crc32.ChecksumIEEE(raw[:2+len(record)]) {
		return name, nil, nil, false
	}
	key, afterKey, hasKey := cutField(record[4:])
	file, numbers, hasFile := cutField(afterKey)
	name = keystate.Name{Slot: api.Slot(binary.BigEndian.Uint32(record)), Key: key, File: string(file)}
	if len(numbers) == 0 {
		return name, nil, rest[4:], hasKey && hasFile
	}
	var n savedNumbers
	size, err := binary.Decode(numbers, binary.BigEndian, &n)
	more := savedAudit{Standing: audit.Earlier}
	if err == nil && size < len(numbers) {
		_, err = binary.Decode(numbers[size:], binary.BigEndian, &more)
	}
	e = &Entry{File: name.File, Mark: dbfile.Mark{Position: more.Position}, Version: n.Version, UsedAt: n.UsedAt, Standing: more.Standing}
	e.Mark.Inode, e.Mark.Size, e.Mark.Written, e.Mark.LogSize, e.Mark.LogWritten, e.Mark.Sum = n.Inode, n.Size, n.Written, n.LogSize, n.LogWritten, n.Sum
	return name, e, rest[4:], err == nil
}

// cutField returns the bytes that follow their length, and the rest.
func cutField(raw []byte) (field, rest []byte, ok bool) {
	if len(raw) < 2 || len(raw)-2 < int(binary.BigEndian.Uint16(raw)) {
		return nil, nil, false
	}
	end := 2 + int(binary.BigEndian.Uint16(raw))
	return raw[2:end], raw[end:], true
}
