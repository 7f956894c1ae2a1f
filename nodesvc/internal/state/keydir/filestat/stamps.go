package filestat

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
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
// Only Retag and Reset sync it, and the files are not synced. So after a boot, which may follow a loss of power, no stamp is exact.
const (
	StampsName = "stamps"
	// outdatedMax is how many more records than files there may be besides as many again, before the file is written afresh.
	outdatedMax = 1000
	// usualRecordSize is for a guess at how many files the records have, and back.
	usualRecordSize = 80
)

// exactStandings are the standings of exact stamps, by their saved values. Only earlier versions write 4.
var exactStandings = []audit.Standing{1: audit.Earlier, 2: audit.Audited, 3: audit.Unaudited, 4: audit.Unaudited}

// Stamp is what the file system says about a file. A write changes it.
type Stamp struct {
	Inode                   uint64
	Size, Written, Changed  int64
	LogSize, logWrittenLast int64 // of a database
}

// SizeUnread is in the stamp of a file that may have writes which neither a cut has read, nor a stamp shows. It fits no file.
const SizeUnread = -1

// Stamped is the stamp that a file had when it was placed or replicated. That of "." has the tag of the index, and its
// size says whether there was a guard.
type Stamped struct {
	Stamp
	Tag uint64 // of its entry then
	// IsExact says that no program was running, so a file with this stamp has the content of that tag. Otherwise it may also have writes
	// of the next moment, which no response had confirmed.
	IsExact  bool
	Standing audit.Standing
}

// Stamps are those of a directory.
type Stamps struct {
	Path   string
	header []byte
	Files  map[string]Stamped

	file    *os.File // nil: it is not open for appending
	records int      // in the file
	unsaved []byte
}

func appendField(dst []byte, field string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(field))), field...)
}

// ReadStamps reads stamps, up to the first record that is incomplete.
func ReadStamps(path string, key []byte, boot string) *Stamps {
	raw, _ := os.ReadFile(path) // without stamps, files are compared
	header := appendField(appendField(nil, string(key)), boot)
	s := &Stamps{Path: path, header: header, Files: make(map[string]Stamped, len(raw)/usualRecordSize)}
	_, raw = dirstore.CutField(raw)
	savedBoot, raw := dirstore.CutField(raw)
	for {
		record, rest := dirstore.CutField(raw)
		name, numbers := dirstore.CutField(record)
		if len(numbers) != 7*8+1 || len(rest) < 4 || binary.BigEndian.Uint32(rest) != crc32.ChecksumIEEE(record) {
			return s
		}
		number := func(i int) int64 { return int64(binary.BigEndian.Uint64(numbers[8*i:])) }
		one := Stamped{Stamp: Stamp{uint64(number(0)), number(1), number(2), number(3), number(4), number(5)}, Tag: uint64(number(6))}
		if exactness := int(numbers[7*8]); exactness > 0 && exactness < len(exactStandings) && boot != "" && string(savedBoot) == boot {
			one.IsExact = true
			one.Standing = exactStandings[exactness]
		}
		s.Files[string(name)] = one
		raw = rest[4:]
	}
}

// KeyIn returns the key whose stamps a file has, or "".
func KeyIn(path string) string {
	raw, _ := os.ReadFile(path)
	key, _ := dirstore.CutField(raw)
	return string(key)
}

func (s Stamped) append(dst []byte, name string) []byte {
	record := appendField(make([]byte, 0, 128), name)
	for _, number := range [...]int64{int64(s.Inode), s.Size, s.Written, s.Changed, s.LogSize, s.logWrittenLast, int64(s.Tag)} {
		record = binary.BigEndian.AppendUint64(record, uint64(number))
	}
	record = append(record, 0)
	if s.IsExact {
		record[len(record)-1] = byte(1 + slices.Index(exactStandings[1:], s.Standing))
	}
	return binary.BigEndian.AppendUint32(appendField(dst, string(record)), crc32.ChecksumIEEE(record))
}

// Set changes a stamp, which Flush then saves, and reports whether it was another one.
func (s *Stamps) Set(name string, to Stamped) (isChanged bool) {
	old, exists := s.Files[name]
	if exists && old.Stamp == to.Stamp && old.Tag == to.Tag {
		return false
	}
	s.Files[name] = to
	s.unsaved = to.append(s.unsaved, name)
	s.records++
	return true
}

// Distrust gives a file a stamp that fits none, so that the next placement sets it aside.
func (s *Stamps) Distrust(name string) {
	known := s.Files[name]
	s.Set(name, Stamped{Inode: known.Inode, Size: SizeUnread, Changed: known.Changed})
	s.Flush()
}

// SaveOne saves the stamp of one file at once.
func (s *Stamps) SaveOne(name string) { s.write(s.Files[name].append(nil, name)) }

// Standing returns the standing of the whole directory: that of the file which the store may overrule first.
func (s *Stamps) Standing() audit.Standing {
	found := make(map[audit.Standing]bool)
	for _, one := range s.Files {
		found[one.Standing] = found[one.Standing] || one.Inode != 0 // only files have stamps
	}
	for _, standing := range [...]audit.Standing{audit.Unaudited, audit.Earlier} {
		if found[standing] {
			return standing
		}
	}
	return audit.Audited
}

// Flush saves the changes. If that fails, files are compared, or set aside needlessly.
func (s *Stamps) Flush() {
	if len(s.unsaved) == 0 {
		return
	}
	if s.records > 2*len(s.Files)+outdatedMax {
		_ = s.Save()
		return
	}
	s.write(s.unsaved)
	s.unsaved = nil
}

// write adds records to the file, which may not exist yet.
func (s *Stamps) write(records []byte) {
	if s.file == nil {
		s.file, _ = os.OpenFile(s.Path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if info, err := s.file.Stat(); err == nil && info.Size() == 0 {
			records = slices.Concat(s.header, records)
		}
	}
	_, _ = s.file.Write(records)
}

// Save writes the file afresh.
func (s *Stamps) Save() error {
	s.Close()
	raw := append(make([]byte, 0, len(s.header)+len(s.Files)*usualRecordSize), s.header...)
	for name, one := range s.Files {
		raw = one.append(raw, name)
	}
	s.records = len(s.Files)
	s.unsaved = nil
	if err := os.WriteFile(s.Path+".new", raw, 0o600); err != nil {
		return err
	}
	return os.Rename(s.Path+".new", s.Path)
}

// Close closes the file. A later change opens it again.
func (s *Stamps) Close() {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
}

// Truncate removes all records. Unlike Save, it works on a full disk.
func (s *Stamps) Truncate() error {
	file, err := safedir.Trusted.OpenFile(s.Path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(int64(len(s.header))), file.Close())
}

// Retag durably changes the tag of "." in the file, if that exists. It does not change Files.
func (s *Stamps) Retag(tag uint64) error {
	file, err := safedir.Trusted.OpenFile(s.Path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(s.rootRecord(tag))
	return errors.Join(err, file.Sync(), file.Close())
}

// Reset is Retag that also removes all other records. It writes in place, so it works on a full disk.
func (s *Stamps) Reset(tag uint64) error {
	file, err := safedir.Trusted.OpenFile(s.Path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	size, err := file.Write(slices.Concat(s.header, s.rootRecord(tag)))
	if err == nil {
		err = file.Truncate(int64(size))
	}
	return errors.Join(err, file.Sync(), file.Close(), durable.SyncNames(filepath.Dir(s.Path))) // Save has not synced the name
}

func (s *Stamps) rootRecord(tag uint64) []byte {
	return Stamped{Stamp: s.Files["."].Stamp, Tag: tag}.append(nil, ".")
}
