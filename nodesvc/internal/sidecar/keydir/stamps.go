package keydir

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
)

// The stamps of a directory say which of its files have only bytes that were replicated. They are in a file beside it, in which a later
// record replaces an earlier one:
//
//	length u16 | key | length u16 | the kernel's boot id | records
//	record: length u16 | length u16 | path | the numbers of a stamp, 6 × u64 | tag u64 | exactness u8 | CRC-32
//
// Exactness is 0 for a stamp that is not exact, and otherwise one of exactStandings. Versions without audits write 1, and compare the files
// of other values.
//
// Neither it nor the files are synced. So after a boot, which may follow a loss of power, no stamp is exact.
const (
	stampsName = "stamps"
	// outdatedMax is how many more records than files there may be besides as many again, before the file is written afresh.
	outdatedMax = 1000
	// usualRecordSize is for a guess at how many files the records have, and back.
	usualRecordSize = 80
)

// exactStandings are the standings of exact stamps, by their saved values. Only earlier versions write 4.
var exactStandings = []audit.Standing{1: audit.Earlier, 2: audit.Audited, 3: audit.Unaudited, 4: audit.Unaudited}

// stamp is what the file system says about a file. A write changes it.
type stamp struct {
	inode                   uint64
	size, written, changed  int64
	logSize, logWrittenLast int64 // of a database
}

// sizeUnread is in the stamp of a file that may have writes which neither a cut has read, nor a stamp shows. It fits no file.
const sizeUnread = -1

// stamped is the stamp that a file had when it was placed or replicated. That of "." has only the tag of the index.
type stamped struct {
	stamp
	tag uint64 // of its entry then
	// isExact says that no program was running, so a file with this stamp has the content of that tag. Otherwise it may also have writes
	// of the next moment, which no response had confirmed.
	isExact  bool
	standing audit.Standing
}

// stamps are those of a directory.
type stamps struct {
	path   string
	header []byte
	files  map[string]stamped

	file    *os.File // nil: it is not open for appending
	records int      // in the file
	unsaved []byte
}

func appendField(dst []byte, field string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(field))), field...)
}

// readStamps reads stamps, up to the first record that is incomplete.
func readStamps(path string, key []byte, boot string) *stamps {
	raw, _ := os.ReadFile(path) // without stamps, files are compared
	s := &stamps{path: path, header: appendField(appendField(nil, string(key)), boot), files: make(map[string]stamped, len(raw)/usualRecordSize)}
	_, raw = cutField(raw)
	savedBoot, raw := cutField(raw)
	for {
		record, rest := cutField(raw)
		name, numbers := cutField(record)
		if len(numbers) != 7*8+1 || len(rest) < 4 || binary.BigEndian.Uint32(rest) != crc32.ChecksumIEEE(record) {
			return s
		}
		number := func(i int) int64 { return int64(binary.BigEndian.Uint64(numbers[8*i:])) }
		one := stamped{stamp: stamp{uint64(number(0)), number(1), number(2), number(3), number(4), number(5)}, tag: uint64(number(6))}
		if exactness := int(numbers[7*8]); exactness > 0 && exactness < len(exactStandings) && boot != "" && string(savedBoot) == boot {
			one.isExact, one.standing = true, exactStandings[exactness]
		}
		s.files[string(name)], raw = one, rest[4:]
	}
}

// keyIn returns the key whose stamps a file has, or "".
func keyIn(path string) string {
	raw, _ := os.ReadFile(path)
	key, _ := cutField(raw)
	return string(key)
}

func (s stamped) append(dst []byte, name string) []byte {
	record := appendField(make([]byte, 0, 128), name)
	for _, number := range [...]int64{int64(s.inode), s.size, s.written, s.changed, s.logSize, s.logWrittenLast, int64(s.tag)} {
		record = binary.BigEndian.AppendUint64(record, uint64(number))
	}
	if record = append(record, 0); s.isExact {
		record[len(record)-1] = byte(1 + slices.Index(exactStandings[1:], s.standing))
	}
	return binary.BigEndian.AppendUint32(appendField(dst, string(record)), crc32.ChecksumIEEE(record))
}

// set changes a stamp, which flush then saves, and reports whether it was another one.
func (s *stamps) set(name string, to stamped) (isChanged bool) {
	old, exists := s.files[name]
	if exists && old.stamp == to.stamp && old.tag == to.tag {
		return false
	}
	s.files[name], s.unsaved = to, to.append(s.unsaved, name)
	s.records++
	return true
}

// standing returns the standing of the whole directory: that of the file which the store may overrule first.
func (s *stamps) standing() audit.Standing {
	found := make(map[audit.Standing]bool)
	for _, one := range s.files {
		found[one.standing] = found[one.standing] || one.inode != 0 // only files have stamps
	}
	for _, standing := range [...]audit.Standing{audit.Unaudited, audit.Earlier} {
		if found[standing] {
			return standing
		}
	}
	return audit.Audited
}

// flush saves the changes. If that fails, files are compared, or set aside needlessly.
func (s *stamps) flush() {
	if len(s.unsaved) == 0 {
		return
	}
	if s.records > 2*len(s.files)+outdatedMax {
		_ = s.save()
		return
	}
	s.write(s.unsaved)
	s.unsaved = nil
}

// write adds records to the file, which may not exist yet.
func (s *stamps) write(records []byte) {
	if s.file == nil {
		s.file, _ = os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if info, err := s.file.Stat(); err == nil && info.Size() == 0 {
			records = slices.Concat(s.header, records)
		}
	}
	_, _ = s.file.Write(records)
}

// save writes the file afresh.
func (s *stamps) save() error {
	s.close()
	raw := append(make([]byte, 0, len(s.header)+len(s.files)*usualRecordSize), s.header...)
	for name, one := range s.files {
		raw = one.append(raw, name)
	}
	s.records, s.unsaved = len(s.files), nil
	if err := os.WriteFile(s.path+".new", raw, 0o600); err != nil {
		return err
	}
	return os.Rename(s.path+".new", s.path)
}

func (s *stamps) close() {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
}
